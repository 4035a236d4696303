/** What a deploy refuses, and what it only reports, against a fake engine. */

import { appendFileSync, existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { FakeEngine } from "../../test/support/fakes/compose-engine.ts";
import { ended, needs, shop, unnamedVolume, useProjects, versioned } from "../../test/support/fakes/compose-project.ts";
import { placeholderLabel } from "./container.ts";

const { root, startProject } = useProjects();
const rollback = { status: { isRollback: true } };
const restart = { status: { isRestart: true, isForced: true } };
const changesOf = ({ steps }: FakeEngine) => steps.filter((step) => /^(create|replace|start|stop|rm) shop-/.test(step));

/** Starts version 1 and deploys version 2, so that a rollback and a restart are possible. */
async function startDeployed(parts: object, fates = {}) {
  const project = startProject(parts, fates);
  for (const version of ["1", "2"]) expect(await project.deploy(version)).toBe("ok");
  project.engine.steps.length = project.said.length = 0;
  return project;
}

describe.concurrent("neighbours", () => {
  test("an nginx of the service that does not reload fails the deploy", async () => {
    const { deploy, engine } = startProject({ shop: { ...shop, ...needs("backend") }, backend: versioned });
    engine.answers.push([/nginx -T/, { stdout: "proxy_pass http://backend:8000;" }]);
    expect(await deploy("2")).toContain("nginx in shop-shop-2 was not reloaded");
  });

  test("containers of other projects in a network of the old container are named, and not touched", async () => {
    const { deploy, engine, said } = startProject({ shop });
    const stranger = (Name: string, network: string) => ({
      ...structuredClone(engine.find("shop-shop-1")),
      Id: Name,
      Name,
      Config: { Image: "", Labels: {} },
      NetworkSettings: { Networks: { [network]: {} } },
    });
    engine.containers.push(stranger("entrance", "shop_default"), stranger("elsewhere", "other"));
    expect([await deploy("2"), said]).toEqual(["ok", [expect.stringMatching(/of shop has changed.*: entrance\. If/)]]);
    expect(engine.calls.filter(({ line }) => line.includes("entrance") && !line.includes("inspect"))).toEqual([]);
  });
});

describe.concurrent("data", () => {
  test("a renamed service with an unnamed volume is refused, and a rollback keeps its container", async () => {
    const { deploy, engine, said } = await startDeployed({ shop: { ...shop, ...unnamedVolume } });
    engine.parts = { web: { ...shop, ...unnamedVolume } };
    expect([await deploy("3"), engine.steps]).toEqual([expect.stringContaining("service shop again"), []]);
    engine.calls.length = 0;
    expect(await deploy("1", { ...rollback, variables: { COMPOSE_REMOVE_ORPHANS: "true" } })).toBe("ok");
    expect(engine.state).toEqual(
      expect.arrayContaining(["shop-shop-3 example/shop:2 exited", "shop-web-1 example/shop:1 running"]),
    );
    expect(engine.steps).toContain("update shop-shop-3");
    expect(said).toContainEqual(expect.stringContaining("service shop again"));
    const ups = engine.calls.filter(({ line }) => line.includes(" up "));
    expect(new Set(ups.map(({ environment }) => environment["COMPOSE_REMOVE_ORPHANS"]))).toEqual(new Set(["false"]));
  });

  test.each([
    ["new", "", "would get the empty new at /data"],
    ["new", "other\nnew\n", "ok"],
    ["static-VERSION", "", "ok"],
  ])("the volume %s in place of another, beside the volumes %j, ends with '%s'", async (source, stdout, result) => {
    const mounting = (name: string) => ({
      shop: { ...shop, volumes: [{ type: "volume", source: name, target: "/data" }] },
    });
    const { deploy, engine } = startProject(mounting("old"));
    engine.parts = mounting(source);
    engine.answers.push([/^volume ls/, { stdout }]);
    expect(await deploy("2")).toMatch(result === "ok" ? /^ok$/ : result);
  });

  test.each([
    ["writable", false],
    ["read-only", true],
  ])("a %s folder is not replaced by an empty one if Compose cannot say how it is written", async (name, read_only) => {
    const music = join(root, name);
    mkdirSync(join(music, "album"), { recursive: true });
    const mounting = (source: string) => ({
      shop: { ...shop, volumes: [{ type: "bind", source, target: "/music", read_only }] },
    });
    const { deploy, engine } = startProject(mounting(music));
    engine.parts = mounting("/other/home/music");
    engine.answers.push([/--no-interpolate/, { code: 1 }]);
    expect([await deploy("2", { status: { isFirst: true } }), engine.steps]).toEqual([
      expect.stringContaining("has its data in"),
      [],
    ]);
  });
});

describe.concurrent("the operator's mistakes", () => {
  const variables = { HOME: join(root, "agent") };
  const mounting = (source: string) => ({ shop: { ...shop, volumes: [{ type: "bind", source, target: "/data" }] } });
  const writtenAs = (path: string): FakeEngine["answers"][number] => [
    /--no-interpolate/,
    { stdout: JSON.stringify({ services: mounting(path) }) },
  ];

  test.each([
    ["~/data", "agent/data", "Write the full path"],
    ["$HOME/data", "agent/data", "Write the full path"],
    [`${variables.HOME}/data`, "agent/data", "mkdir -p"],
    ["$DISK/data", "disk/data", "mkdir -p"],
  ])("a later deploy that moves data to %s, the missing %s, advises '%s'", async (written, next, advice) => {
    mkdirSync(join(root, "ann/data/orders"), { recursive: true });
    const { deploy, engine } = startProject(mounting(join(root, "ann/data")));
    engine.parts = mounting(join(root, next));
    engine.answers.push(writtenAs(written));
    expect([await deploy("2", { variables }), engine.steps]).toEqual([expect.stringContaining(advice), []]);
  });

  test("data may move to an empty folder that the operator has created", async () => {
    for (const path of ["before/orders", "after"]) mkdirSync(join(root, path), { recursive: true });
    const { deploy, engine } = startProject(mounting(join(root, "before")));
    engine.parts = mounting(join(root, "after"));
    expect(await deploy("2", { variables })).toBe("ok");
  });

  test.each([
    ["~/new", expect.stringContaining(`would get the empty ${variables.HOME}/new`)],
    [`${variables.HOME}/new`, "ok"],
  ])("a new mount of %s is refused only if it depends on the home folder", async (written, result) => {
    const { deploy, engine } = startProject({ shop });
    engine.parts = mounting(`${variables.HOME}/new`);
    engine.answers.push(writtenAs(written));
    expect(await deploy("2", { variables })).toEqual(result);
  });

  test.each([
    ["20000-20099", expect.stringMatching(/of shop overlap with those of blog.* free range 20100-20199 /)],
    ["20100-20199", "ok"],
    ["80", expect.stringContaining(':20100-20199:8000"]')],
  ])("beside a site with the first range, the ports %s get the right advice", async (published, result) => {
    const site = (name: string, ports: string) => ({
      shop: { ...shop, labels: { "serf.service": `${name}:8000/health` }, ports: [{ target: 8000, published: ports }] },
    });
    const [blog] = startProject(site("blog", "20000-20099")).engine.containers;
    const { deploy, engine } = startProject(site("shop", published));
    for (const key of ["project", "service"]) blog!.Config.Labels[`com.docker.compose.${key}`] = "blog";
    engine.containers.push({ ...blog!, Id: "blog", Name: "blog-1", NetworkSettings: { Networks: {} } });
    const outcome = await deploy("2");
    expect([outcome, changesOf(engine).length > 0]).toEqual([result, result === "ok"]);
  });
});

describe.concurrent("guards", () => {
  test("a project is refused if Compose cannot read it with its former variables, until their file is gone", async () => {
    const { deploy, engine, folder } = startProject({ shop });
    const envFile = join(folder, "prod.env");
    writeFileSync(envFile, "");
    engine.find("shop-shop-1").Config.Labels["com.docker.compose.project.environment_file"] = envFile;
    engine.answers.push([/--env-file/, { code: 1 }]);
    expect(await deploy("2")).toContain("and remove prod.env");
    rmSync(envFile);
    expect([await deploy("2"), existsSync(envFile)]).toEqual(["ok", false]);
  });
});

describe.concurrent("old code", () => {
  const built = (dockerfile: string) => ({ build: { context: ".", dockerfile } });
  const web = { ...built("web"), labels: shop.labels, ...needs("php") };
  const stays = { labels: { "serf.versioned": "false" } };
  const fixed = { ...shop, image: "example/shop:1" };

  test.each([
    [
      "a dependency with a Dockerfile of its own",
      { shop: web, php: built("php") },
      /php would keep.*image: shop-php:\$\{VERSION\}\./,
    ],
    [
      "a worker with the application's present tag",
      { shop, worker: { image: "example/shop:1" } },
      /worker would keep.*image: example.shop:\$\{VERSION\}\./,
    ],
    ["a literal tag", { shop: fixed }, /2 would be only a name/],
    [
      "a literal tag behind a versioned migration",
      { shop: { ...fixed, ...needs("job", "service_completed_successfully") }, job: versioned },
      /only a name/,
    ],
  ])("%s is refused", async (_, parts, refusal) => {
    const { deploy, engine } = startProject(parts, { "job 1": ended(0) });
    expect([await deploy("2"), changesOf(engine)]).toEqual([expect.stringMatching(refusal), []]);
  });

  test.each([
    ["a database that is built in the same folder", { shop: web, php: { ...built("php"), ...stays } }],
    ["a Compose service with the application's image", { shop, php: { image: "example/shop:2", ...stays } }],
  ])("%s stays if it has the label", async (_, parts) => {
    const { deploy, engine } = startProject(parts);
    const { Id } = engine.find("shop-php-1");
    expect([await deploy("2"), engine.find("shop-php-1").Id]).toEqual(["ok", Id]);
  });

  test.each([
    ["the version is that tag", { ...shop, image: "example/shop:2" }],
    ["the image is built", { ...fixed, ...built("web") }],
    ["a variable has the version", { ...fixed, environment: { RELEASE: "VERSION" } }],
  ])("a literal tag is deployed if %s", async (_, part) => {
    expect(await startProject({ shop: part }).deploy("2")).toBe("ok");
  });

  test("a dependency with a Dockerfile of its own passes only in the deploy that builds it for the first time", async () => {
    const { deploy, engine } = startProject({ shop });
    engine.parts = { shop: web, php: built("php") };
    expect([await deploy("2"), await deploy("3")]).toEqual(["ok", expect.stringContaining("php would keep")]);
  });

  test.each(["example/shop", "example/shop:latest"])("%s gets a new version only with a new image", async (image) => {
    const { deploy, engine } = startProject({ shop: { ...shop, image } });
    expect(await deploy("2")).toBe("ok");
    engine.registry.set(image, engine.images.get(image)!);
    expect([await deploy("3"), await deploy("2")]).toEqual([expect.stringContaining("only a name"), "ok"]);
  });

  test("a worker that Compose cannot read stops a deploy, but no restart or rollback", async () => {
    const { deploy, engine } = await startDeployed({ shop, worker: versioned });
    engine.parts = { shop };
    engine.answers.push([/--profile=\*/, { code: 1, stderr: "env file not found" }]);
    expect([await deploy("3"), engine.steps]).toEqual([expect.stringMatching(/^worker would keep.*not found/), []]);
    expect([await deploy("2", restart), await deploy("1", rollback)]).toEqual(["ok", "ok"]);
  }, 20_000);

  test("a container that the Compose file no longer has is named", async () => {
    const { deploy, engine, said } = startProject({ shop, worker: versioned });
    engine.parts = { shop };
    expect([await deploy("2"), said]).toEqual(["ok", [expect.stringContaining("no longer has shop-worker-1")]]);
  });

  const starting = { Health: { Status: "starting" } };
  test.each([
    [
      "a worker's health check has not passed",
      { "worker 2": starting },
      /HEALTHCHECK of shop-worker-1.*-health-timeout/,
    ],
    ["a job has not ended", { "worker 1": ended(0) }, /shop-worker-1 still runs.*-health-timeout/],
    ["a worker that had crashed runs", { "worker 1": ended(1) }, /^ok$/],
  ])("the result if %s in time", async (_, fates, result) => {
    const { deploy } = startProject({ shop, worker: { ...versioned, healthcheck: {} } }, fates);
    expect(await deploy("2", { status: { healthMs: 1 } })).toMatch(result);
  });
});

describe.concurrent("variables", () => {
  async function startWithUnsetKey() {
    const project = await startDeployed({ shop });
    const { engine } = project;
    const { run } = engine;
    const written = { shop: { ...shop, environment: { KEY: "$KEY" } } };
    engine.answers.push([/--no-interpolate/, { stdout: JSON.stringify({ services: written }) }]);
    Object.assign(engine, {
      run: async (...[args, call]: Parameters<typeof run>) => {
        const { KEY } = call.environment;
        engine.parts = { shop: { ...shop, environment: { KEY: KEY ?? "" } } };
        return {
          ...(await run(args, call)),
          ...(!KEY && args.includes("config") && { stderr: 'The "KEY" variable is not set' }),
        };
      },
    });
    return project;
  }
  const refusal = expect.stringMatching(/not set: KEY\..*write KEY=/);

  test("an unset variable stops a deploy and a restart, and a rollback only warns", async () => {
    const { deploy, engine, said } = await startWithUnsetKey();
    expect([await deploy("3"), await deploy("2", restart), engine.steps]).toEqual([refusal, refusal, []]);
    expect([await deploy("1", rollback), said]).toEqual(["ok", expect.arrayContaining([refusal])]);
  });

  test.each([
    ["created", {}, "ok"],
    ["running", { [placeholderLabel]: "true" }, "ok"],
    ["created", { [placeholderLabel]: "true" }, refusal],
  ])("a %s container with the labels %j has always lacked the variable", async (Status, labels, result) => {
    const { deploy, engine } = await startWithUnsetKey();
    const [{ Config, State }] = engine.containers;
    Object.assign(Config, { Env: ["KEY="], Labels: { ...Config.Labels, ...labels } });
    State.Status = Status;
    expect(await deploy("2")).toEqual(result);
  });

  test("no warning, error or log shows a value of .env", async () => {
    const { deploy, engine, folder, said } = startProject({ shop });
    appendFileSync(join(folder, ".env"), "PASSWORD='k7$Zq9RestOfIt'\n");
    const stderr = 'time="1" level=warning msg="The \\"k7\\" variable is not set"\ninvalid spec: Zq9RestOfIt';
    engine.answers.push([/^logs/, { stdout: "login with k7$Zq9RestOfIt" }]);
    await deploy("2", { cutover: "failed" });
    engine.answers.push([/^compose up --detach/, { stderr }]);
    await deploy("2", { cutover: "failed" });
    engine.answers.unshift([/ config /, { code: 1, stderr }]);
    expect(await deploy("2")).toMatch(/has failed: invalid spec: \$\{PASSWORD\}$/);
    expect(said.slice(1)).toEqual([`  login with \${PASSWORD}`, `invalid spec: \${PASSWORD}`]);
  });
});

describe.concurrent("other sites", () => {
  const folderLabel = "com.docker.compose.project.working_dir";
  const link = (folder: string) => {
    symlinkSync(folder, `${folder}-link`);
    return `${folder}-link`;
  };

  test.each([
    ["another service in another folder", { "serf.service": "live:8000" }, () => root, /belongs to the site in/],
    ["no service in another folder", {}, () => root, /belongs to the site in/],
    ["the same service in another folder", shop.labels, () => root, /^ok$/],
    ["another service in a folder that was renamed", { "serf.service": "was:8000" }, () => join(root, "was"), /^ok$/],
    ["another service in a linked folder", { "serf.service": "was:8000" }, link, /^ok$/],
  ])("the result beside a container of %s, with the same project name", async (_, labels, folderOf, result) => {
    const { deploy, engine, folder } = startProject({ shop: { ...versioned, labels } });
    engine.find("shop-shop-1").Config.Labels[folderLabel] = folderOf(folder);
    engine.parts = { shop };
    const outcome = await deploy("2");
    expect([outcome, engine.steps.length > 0]).toEqual([expect.stringMatching(result), outcome === "ok"]);
  });

  test("a running site that has got another project name is refused, because its volumes would be empty", async () => {
    const { deploy, engine, folder } = startProject({ shop });
    engine.find("shop-shop-1").Config.Labels["com.docker.compose.project"] = "acme";
    appendFileSync(join(folder, ".env"), "COMPOSE_PROJECT_NAME=shop\n");
    expect([await deploy("2"), engine.steps]).toEqual([
      expect.stringMatching(/name: acme_data.*rm -f shop-shop-1/),
      [],
    ]);
  });

  const foreign = { "serf.service.extra": "blog:8000" };
  test.each([
    ["the application", { shop }, "example/shop:2"],
    ["a worker", { shop, worker: { image: "example/worker:VERSION" } }, "example/worker:2"],
    ["a new helper without the version", { shop, helper: { image: "example/helper" } }, "example/helper"],
  ])("the image of %s cannot register another service", async (_, parts, image) => {
    const { deploy, engine } = startProject({ shop });
    engine.parts = parts;
    engine.imageLabels.set(image, foreign);
    expect([await deploy("2"), changesOf(engine)]).toEqual([expect.stringContaining("the requests of blog"), []]);
  });

  test.each([[foreign], [{ "serf.service.extra": "" }]])(
    "the Compose file settles that with the labels %j",
    async (labels) => {
      const { deploy, engine } = startProject({ shop: { ...shop, labels: { ...shop.labels, ...labels } } });
      engine.imageLabels.set("example/shop:2", { ...foreign, "serf.service.own": "shop:9000" });
      expect(await deploy("2")).toBe("ok");
    },
  );

  test.each([
    [foreign, /^ok$/],
    [{}, /the requests of blog/],
  ])("a rollback may keep such a label only if it runs already: %j", async (running, result) => {
    const { deploy, engine } = await startDeployed({ shop });
    Object.assign(engine.images.get("example/shop:1")!, { Config: { Labels: foreign } });
    Object.assign(engine.find("shop-shop-3").Config.Labels, running);
    expect(await deploy("1", rollback)).toMatch(result);
  });
});
