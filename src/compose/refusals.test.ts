/** What a deploy refuses, and what it only reports, against a fake engine. */

import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { needs, shop, unnamedVolume, useProjects, versioned } from "../../test/support/fakes/compose-project.ts";

const { root, startProject } = useProjects();

describe.concurrent("neighbours", () => {
  test("an nginx of the service that does not reload is named", async () => {
    const { deploy, engine, said } = startProject({ shop: { ...shop, ...needs("backend") }, backend: versioned });
    engine.answers.push([/nginx -T/, { stdout: "proxy_pass http://backend:8000;" }]);
    await deploy("2");
    expect(said).toEqual([expect.stringContaining("nginx in shop-shop-2 was not reloaded")]);
  });

  test("an engine that cannot list other projects gives a warning, and does not fail a finished deploy", async () => {
    const { deploy, engine, said } = startProject({ shop });
    engine.answers.push([/--filter=network/, { code: 1, stderr: "no answer" }]);
    expect([await deploy("2"), said]).toEqual(["ok", [expect.stringMatching(/^Warning: it is not known.*no answer/)]]);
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
  test("the container of a renamed service stays, with its unnamed volume, and does not start again", async () => {
    const { deploy, engine, said } = startProject({ shop: { ...shop, ...unnamedVolume } });
    engine.parts = { web: { ...shop, ...unnamedVolume } };
    expect(await deploy("2", { variables: { COMPOSE_REMOVE_ORPHANS: "true" } })).toBe("ok");
    expect(engine.state).toEqual(["shop-shop-1 example/shop:1 exited", "shop-web-1 example/shop:2 running"]);
    expect([engine.steps.at(-1), said]).toEqual([
      "update shop-shop-1",
      [expect.stringContaining("name the service shop again")],
    ]);
    const ups = engine.calls.filter(({ line }) => line.includes(" up "));
    expect(new Set(ups.map(({ environment }) => environment["COMPOSE_REMOVE_ORPHANS"]))).toEqual(new Set(["false"]));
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
    ["ann/data", "~/data", "agent/data", "has its data in"],
    ["ann/data", "$HOME/data", "agent/data", "has its data in"],
    ["ann/data", "~/other", "agent/other", "ok"],
    ["ann/data", `${variables.HOME}/data`, "agent/data", "ok"],
    ["agent/old/data", "~/data", "agent/data", "ok"],
    ["ann/data", "$DISK/data", "disk/data", "ok"],
  ])("a later deploy that moves %s to %s, the empty %s, ends with '%s'", async (source, written, next, result) => {
    mkdirSync(join(root, source, "orders"), { recursive: true });
    const { deploy, engine } = startProject(mounting(join(root, source)));
    engine.parts = mounting(join(root, next));
    engine.answers.push(writtenAs(written));
    expect(await deploy("2", { variables })).toContain(result);
  });

  test.each([
    ["~/new", [expect.stringContaining(`gets the empty ${variables.HOME}/new`)]],
    [`${variables.HOME}/new`, []],
  ])("a new mount of %s gets the warnings %j", async (written, warnings) => {
    const { deploy, engine, said } = startProject({ shop });
    engine.parts = mounting(`${variables.HOME}/new`);
    engine.answers.push(writtenAs(written));
    expect([await deploy("2", { variables }), said]).toEqual(["ok", warnings]);
  });

  test.each([
    ["20000-20099", "ok", [expect.stringMatching(/of shop overlap with those of blog.* free range 20100-20199 /)]],
    ["20100-20199", "ok", []],
    ["80", expect.stringContaining(':20100-20199:8000"]'), []],
  ])("beside a site with the first range, the ports %s get the right advice", async (published, result, warnings) => {
    const site = (name: string, ports: string) => ({
      shop: { ...shop, labels: { "serf.service": `${name}:8000/health` }, ports: [{ target: 8000, published: ports }] },
    });
    const [blog] = startProject(site("blog", "20000-20099")).engine.containers;
    const { deploy, engine, said } = startProject(site("shop", published));
    for (const key of ["project", "service"]) blog!.Config.Labels[`com.docker.compose.${key}`] = "blog";
    engine.containers.push({ ...blog!, Id: "blog", Name: "blog-1", NetworkSettings: { Networks: {} } });
    const outcome = await deploy("2");
    expect([outcome, said]).toEqual([result, warnings]);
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

  test("a dependency with a Dockerfile of its own is named, and left alone", async () => {
    const built = (dockerfile: string) => ({ build: { context: ".", dockerfile } });
    const { deploy, engine, said } = startProject({
      shop: { ...built("web"), labels: shop.labels, ...needs("php") },
      php: built("php"),
    });
    expect(await deploy("2")).toBe("ok");
    expect(said).toContainEqual(expect.stringMatching(/^Warning: php is not built.*image: shop-php:\$\{VERSION\}\.$/));
    expect(engine.steps.filter((step) => step.includes("php"))).toEqual([]);
  });
});
