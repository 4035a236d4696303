/** The guide's files and `serf compose-deploy` on real Docker. Each test has a service of its own. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import type { CutoverResult } from "../../src/client/runs/cutover-coordinator.ts";
import { deployProject } from "../../src/compose/deploy-project.ts";
import type { DeployScript } from "../../src/compose/deploy-script.ts";
import { realEngine } from "../../src/compose/engine.ts";
import { readProject } from "../../src/compose/project.ts";
import { jsonFile, launch, sh, until } from "../engines/programs.ts";
import { ask } from "../support/network/web.ts";
import { build, deploy, image, inGuide, portRangeOf, projects, startMachine, writeProject } from "./machine.ts";

const count = Number(process.env["DEPLOYS"]);
const versioned = `${image}:\${VERSION}`;
const ok = /^1 ok: web-1\nexit 0$/m;

const web = (name: string, more = {}) => ({
  image: versioned,
  ports: [`${portRangeOf(name)}:8000`],
  labels: { "serf.service": `${name}:8000/health` },
  ...more,
});
const containers = async (name: string, format = "{{.Names}} {{.Image}}", flags = "--all") =>
  (await sh(`docker ps ${flags} --filter name=^${name}- --format '${format}' | sort`))
    .replaceAll(`${image}:`, "")
    .split("\n");
const versions = (name: string) => sh(`serf services ${name} | grep -o 'version=.*' | xargs`);

const byHand = (name: string, words: string) => sh(`cd ${projects}/${name}; VERSION=1 docker compose ${words}`);

/** Runs the script's steps without an agent, so that the test chooses the result of the cutover. */
async function deployHere(
  service: string,
  version: string,
  kind: CutoverResult["kind"],
  deployStatus: object = { plan: {} },
) {
  const status = { down: [], dataDir: "", formerVersion: "", ...deployStatus };
  const cutover = () => ({ readStatus: async () => status, perform: async () => ({ kind, reason: kind }) });
  const script = { service, signal: new AbortController().signal, say() {}, cutover } as unknown as DeployScript;
  await deployProject(
    await readProject(`${projects}/${service}`, version, script, { engine: realEngine, variables: process.env }),
  );
}

let crashAgent: () => Promise<void>;

beforeAll(async () => {
  crashAgent = await startMachine(["full", "moved", "fixed", "hidden", "killed", "double", "worker", "team", "crash"]);
  for (const tag of ["1", "2", "db", "exits", "fails"]) await build(tag);
});

test(
  `${count} deploys, a restart and a rollback behind HAProxy and nginx fail no request, although some versions are broken`,
  async () => {
    writeProject("shop", inGuide("yaml").replace("image: shop:", `image: ${image}:`));
    const ports = { haproxy: 8080, nginx: 8081 };
    for (const [name, port] of Object.entries(ports))
      await sh(`serf plugin install ${name} bind=127.0.0.1:${port} service=shop`);
    expect(await deploy("shop 1")).toMatch(ok);
    const failures: string[] = [];
    const requests: Promise<unknown>[] = [];
    // Each container always has requests that are half answered, which no balancer can repeat elsewhere.
    const load = setInterval(() => {
      for (const [name, port] of Object.entries(ports))
        requests.push(ask(port, "/cgi-bin/slow").catch((error) => failures.push(`${name}: ${error}`)));
    }, 50);
    let serving = "1";
    for (let number = 0; number < count; number++) {
      const broken = number % 5 === 1 && (number % 10 === 1 ? "exits" : "fails");
      const version = broken || (serving === "1" ? "2" : "1");
      const output = await deploy(`${broken === "fails" ? "-health-timeout=2s" : ""} shop ${version}`);
      const failure =
        broken === "exits" ? / no database\n.*has exited.*exit 1$/s : /starting fails\n.*HTTP 404.*exit 1$/s;
      expect(output).toMatch(broken ? failure : ok);
      if (!broken) serving = version;
      for (const port of Object.values(ports)) expect(await ask(port, "/health")).toBe(`${serving}\n`);
      expect([await containers("shop", "{{.Image}}"), await versions("shop")]).toEqual([
        [serving],
        `version=${serving}`,
      ]);
      const variables = `SERF_HOST_ADDRESS=10.0.0.1\nVERSION=${serving}\n`;
      expect([readFileSync(`${projects}/shop/.env`, "utf8"), failures]).toEqual([variables, []]);
    }
    await build("next");
    expect(await deploy("shop next")).toMatch(ok);
    const before = await containers("shop", "{{.ID}}");
    await sh("serf restart shop");
    expect(await containers("shop", "{{.ID}}")).not.toEqual(before);
    await sh("serf rollback shop");
    expect(await containers("shop", "{{.Image}}")).toEqual([serving]);
    clearInterval(load);
    await Promise.all(requests);
    console.log(`${failures.length} of ${requests.length} requests failed`);
    expect(failures).toEqual([]);
  },
  60_000 * count,
);

test("a migration runs first, a database and another service stay, and a worker follows", async () => {
  const log = `${projects}/full/migrations`;
  const services = {
    web: web("full", {
      scale: 2,
      env_file: ".env",
      depends_on: { migrate: { condition: "service_completed_successfully" } },
    }),
    migrate: {
      image: versioned,
      command: ["sh", "-c", "echo $$RELEASE >>/data/migrations; echo migrating $$RELEASE; [ $$RELEASE != fails ]"],
      volumes: [".:/data"],
      depends_on: ["db"],
    },
    db: { image: `${image}:db` },
    worker: { image: versioned },
  };
  writeProject("full", { services });
  writeFileSync(`${projects}/full/.env`, "PASSWORD=x\n");
  expect(await deploy("full 1")).toMatch(ok);
  const database = await containers("full-db", "{{.ID}}");
  expect(await deploy("full fails")).toMatch(/migrating fails.*exit 1$/s);
  expect(await deploy("full 2")).toMatch(ok);
  expect(readFileSync(log, "utf8")).toBe("1\nfails\n2\n");
  const running = ["full-db-1 db", "full-web-3 2", "full-web-4 2", "full-worker-1 2"];
  expect([await containers("full", undefined, ""), await containers("full-db", "{{.ID}}")]).toEqual([
    running,
    database,
  ]);
  const before = await containers("full", "{{.ID}}");
  await sh(`cd ${projects}/full; docker compose up --detach`);
  expect(await containers("full", "{{.ID}}")).toEqual(before);

  writeProject("full", { services: { ...services, admin: web("admin") } });
  expect(await deploy("-force full 2")).toMatch(ok);
  expect(await deploy("full 1")).toMatch(/admin keeps running, although.*exit 0$/s);
  expect(await containers("full-admin")).toEqual(["full-admin-1 2"]);
}, 240_000);

test("a forced deploy pulls a tag that has moved", async () => {
  writeProject("moved", { services: { web: web("moved") } });
  await build("latest", "new");
  await sh(`docker push ${image}:latest`);
  await build("latest", "old");
  await sh(`cd ${projects}/moved; VERSION=latest docker compose up --detach; serf wait -service moved`);
  expect(await deploy("-force moved latest")).toMatch(ok);
  expect(await sh("docker exec moved-web-2 cat /health")).toBe("new");
  await build("latest", "exits");
  await sh(
    `docker push ${image}:latest; docker tag $(docker inspect --format '{{.Image}}' moved-web-2) ${image}:latest`,
  );
  expect(await deploy("-force moved latest")).toMatch(/exit 1$/);
  await sh(`cd ${projects}/moved; docker compose up --detach`);
  expect(await deploy("moved absent")).toMatch(/"docker compose pull --quiet web" has failed.*exit 1$/s);
  expect([await containers("moved"), await versions("moved")]).toEqual([["moved-web-2 latest"], "version=latest"]);
});

test("what cannot run twice is refused before anything changes", async () => {
  writeProject("fixed", { services: { web: web("fixed") } });
  expect(await deploy("fixed 1")).toMatch(ok);
  const before = await containers("fixed", "{{.ID}} {{.State}}");
  for (const [compose, remedy] of [
    [{ services: { web: web("fixed", { ports: ["9000:8000"] }) } }, "fixed host port 9000. Write ports"],
    [{ services: { web: web("fixed", { container_name: "fixed-web" }) } }, "container_name. Remove that"],
    [{ services: { web: web("fixed") }, networks: { default: { driver_opts: { mtu: 1400 } } } }, "at a quiet time"],
  ] as const) {
    writeProject("fixed", compose);
    expect(await deploy("fixed 2")).toContain(remedy);
    expect([await containers("fixed", "{{.ID}} {{.State}}"), await versions("fixed")]).toEqual([before, "version=1"]);
  }
});

test("a service outside start_first is replaced in place, after a warning", async () => {
  writeProject("single", { services: { web: web("single", { ports: ["9001:8000"], container_name: "single-web" }) } });
  expect(await deploy("single 1")).toMatch(ok);
  expect(await deploy("single 2")).toMatch(/^Warning: single runs only on web-1, .*"start_first".*Recreate.*exit 0$/ms);
  expect(await ask(9001, "/health")).toBe("2\n");
  expect(await deploy("single exits")).toMatch(/no database\n.*has exited with code 3.*exit 1$/s);
  expect(readFileSync(`${projects}/single/.env`, "utf8")).toBe("VERSION=2\n");
});

test("an unpublished port fails at once with its cause, and a misspelt service leaves nothing", async () => {
  writeProject("hidden", { services: { web: web("hidden", { ports: [] }) } });
  expect(await deploy("-health-timeout=10m hidden 1")).toMatch(/port 8000 is not published.*exit 1$/s);
  expect(await deploy("hiden 1")).toMatch(/hiden is not a folder.*exit 1$/s);
  expect([await containers("hidden"), existsSync(`${projects}/hidden/.env`)]).toEqual([[""], false]);
  expect(await sh("serf services || true")).not.toMatch(/hid+en/);
});

test("a cancelled deploy removes its containers, and a repeat finishes a killed one", async () => {
  writeProject("killed", { services: { web: web("killed") } });
  expect(await deploy("killed 1")).toMatch(ok);
  const interrupt = async (how: string) => {
    const deployed = deploy("-drain=2s killed 2");
    await expect.poll(() => sh("serf services killed"), { timeout: 30_000 }).toMatch(/maintenance.*version=1/);
    await sh(how);
    expect(await deployed).toMatch(/exit 1$/);
  };
  await interrupt("serf run -cancel $(serf run -list | grep -w running | grep -oE '[0-9a-f]{12}' | head -n 1)");
  expect([await containers("killed"), await versions("killed")]).toEqual([["killed-web-1 1"], "version=1"]);
  await interrupt("pkill -KILL -f '^(node )?\\S*serf compose-deploy'");
  expect(await versions("killed")).toBe("version=1 version=?");
  expect(await deploy("killed 2")).toMatch(ok);
  expect([await containers("killed"), await versions("killed")]).toEqual([["killed-web-3 2"], "version=2"]);
});

test("a container's second service is drained with it", async () => {
  const labels = { "serf.service": "double:8000/health", "serf.service.other": "other:8000/health" };
  writeProject("double", { services: { web: web("double", { labels }) } });
  expect(await deploy("double 1")).toMatch(ok);
  const deployed = deploy("-drain=2s double 2");
  await expect.poll(() => sh("serf services other"), { timeout: 30_000 }).toMatch(/maintenance.*double-web-1/);
  expect(await deployed).toMatch(ok);
});

test("a deploy follows a renamed part, and fails for a worker that crashes or a database in another network", async () => {
  const db = { image: `${image}:db` };
  writeProject("team", { services: { first: web("team"), db } });
  expect(await deploy("team 1")).toMatch(ok);
  const worker = {
    image: versioned,
    restart: "always",
    command: ["sh", "-c", "[ $$RELEASE = 2 ] || { echo no queue; exit 4; }; sleep 600"],
  };
  writeProject("team", { services: { second: web("team"), db, worker } });
  expect(await deploy("team 2")).toMatch(ok);
  expect(await containers("team")).toEqual(["team-db-1 db", "team-second-1 2", "team-worker-1 2"]);
  expect(await deploy("team 1")).toMatch(/no queue\n.*team-worker-1 has exited.*exit 1$/s);
  expect(await deploy("team 1")).toMatch(/team-worker-1 has exited.*exit 1$/s);
  const networks = ["back"];
  writeProject("team", {
    services: { second: web("team", { networks }), db: { ...db, networks } },
    networks: { back: {} },
  });
  expect(await deploy("team 2")).toMatch(/would not reach team-db-1.*exit 1$/s);
  await sh("docker rm --force team-worker-1");
});

test("a worker without a port is deployed by its HEALTHCHECK", async () => {
  const healthcheck = { test: "cat /health", interval: "200ms", retries: 1 };
  writeProject("worker", {
    services: { job: { image: versioned, labels: { "serf.service": "worker" }, healthcheck } },
  });
  for (const version of ["1", "2"]) expect(await deploy(`worker ${version}`)).toMatch(ok);
  expect(await deploy("-health-timeout=2s worker fails")).toMatch(/worker-job-3 is down.*exit 1$/s);
  expect([await containers("worker"), await versions("worker")]).toEqual([["worker-job-2 2"], "version=2"]);
  writeProject("worker", { services: { job: web("worker", { healthcheck: { ...healthcheck, interval: "5m" } }) } });
  expect(await deploy("-health-timeout=1s worker 1")).toMatch(/HEALTHCHECK of worker-job-3 has not passed.*exit 1$/s);
});

test("a cutover with an unknown result leaves the old and the new containers", async () => {
  writeProject("unsure", { services: { unsure: { image: versioned } } });
  await deployHere("unsure", "1", "done");
  await expect(deployHere("unsure", "2", "unknown")).rejects.toThrow("The old and the new containers stay");
  expect(await containers("unsure", "{{.Image}} {{.State}}")).toEqual(["1 running", "2 running"]);
  expect(readFileSync(`${projects}/unsure/.env`, "utf8")).toBe("VERSION=1\n");
});

test("the unnamed volume of a stopped container outlasts a failed deploy", async () => {
  writeProject("heir", { services: { heir: { image: versioned, volumes: ["/data"] } } });
  await byHand("heir", "up --detach; docker exec heir-heir-1 sh -c 'echo kept >/data/file'; docker kill heir-heir-1");
  await expect(deployHere("heir", "fails", "failed")).rejects.toThrow(/^failed$/);
  await deployHere("heir", "2", "done");
  expect(await byHand("heir", "exec -T heir cat /data/file")).toBe("kept");
});

test("in place, an earlier migration ends first, and a failed one leaves the old container", async () => {
  const script = "[ $$RELEASE != 1 ] || sleep 3; echo $$RELEASE >>/data/log; [ $$RELEASE != fails ]";
  const migrate = { image: versioned, volumes: [".:/data"], command: ["sh", "-c", script] };
  const late = { image: versioned, depends_on: { migrate: { condition: "service_completed_successfully" } } };
  writeProject("late", { services: { late, migrate } });
  await byHand("late", "create; docker start late-late-1 late-migrate-1");
  await expect(deployHere("late", "fails", "done", {})).rejects.toThrow("migrate");
  expect(readFileSync(`${projects}/late/log`, "utf8")).toBe("1\nfails\n");
  expect(await containers("late", undefined, "")).toEqual(["late-late-1 1"]);
});

test("a forced deploy fails for a refused login or a registry that is away, but not for a local image", async () => {
  const name = "127.0.0.1:5001/locked";
  const config = { version: "0.1", storage: { inmemory: {} }, http: { addr: "127.0.0.1:5001" } };
  const registry = launch(`docker-registry serve ${jsonFile("locked", config)}`);
  await until(`docker tag ${image}:1 ${name}:1; docker push ${name}:1`, /digest/, registry);
  await registry.kill();
  writeProject("locked", { services: { locked: { image: `${name}:1` } } });
  const force = () => deployHere("locked", "1", "done", { isForced: true });
  await byHand("locked", "up --detach");
  await expect(force()).rejects.toThrow("set pull_policy: never");
  const refusing = createServer((_, response) =>
    response.writeHead(401, { "WWW-Authenticate": 'Basic realm="r"' }).end(),
  );
  refusing.listen(5001, "127.0.0.1");
  onTestFinished(() => void refusing.close());
  await expect(force()).rejects.toThrow('"docker login 127.0.0.1:5001"');
  writeProject("locked", { services: { locked: { image: `${name}:1`, pull_policy: "never" } } });
  await force();
  writeProject("locked", { services: { locked: { image: `${name}:1` } } });
  await sh(`docker tag ${image}:2 ${name}:1`);
  await force();
});

test("a failed version is built again, and a former one is not", async () => {
  writeProject("built", { services: { built: { image: `${image}:built-\${VERSION}`, build: "." } } });
  const edit = (code: string) => writeFileSync(`${projects}/built/Dockerfile`, `FROM ${image}:1\nLABEL code=${code}`);
  edit("broken");
  await expect(deployHere("built", "1", "failed")).rejects.toThrow(/^failed$/);
  for (const code of ["mended", "later"]) {
    edit(code);
    await deployHere("built", "1", "done");
    expect(await containers("built", '{{.Label "code"}}')).toEqual(["mended"]);
  }
});

test("a dependent that has the version already is restarted", async () => {
  const front = { image: versioned, depends_on: { same: { condition: "service_started", restart: true } } };
  writeProject("same", { services: { same: { image: versioned }, front } });
  await byHand("same", "up --detach");
  const started = () => sh("docker inspect --format '{{.State.StartedAt}}' same-front-1");
  const before = await started();
  await deployHere("same", "1", "done");
  expect(await started()).not.toBe(before);
});

test("a renamed container keeps its maintenance, and a new one with its name has none", async () => {
  const run = `docker run --detach --name named-a -p 8000 -l serf.service=named:8000/health ${image}:1`;
  const shown = () => sh("serf plugin docker list >/dev/null; serf services named | awk '{ print $4, $5 }' | xargs");
  await sh(
    `${run}; serf wait -service named; serf maint -enable -service named -id named-a; docker rename named-a named-b; ${run}`,
  );
  await expect.poll(shown, { timeout: 10_000 }).toBe("up id=named-a maintenance id=named-b");
});

test("a script can give the old container's name to the new one", async () => {
  for (const version of ["1", "2"]) expect(await deploy(`-handler=swap swap ${version}`)).toMatch(ok);
  expect([await containers("swap"), await versions("swap")]).toEqual([["swap-web 2"], "version=2"]);
});

test("a container in another one's network serves at that one's port", async () => {
  await sh(`docker run --detach --name tunnel -p 9002:8000 ${image}:1 sleep 600
    docker run --detach --name sidecar --network container:tunnel -l serf.service=sidecar:8000/health ${image}:1`);
  await expect.poll(() => sh("serf services sidecar || true"), { timeout: 10_000 }).toMatch(/10.0.0.1:9002 +up/);
});

test("the guide's own script replaces its container, and removes a broken one", async () => {
  for (const version of ["1", "2"]) expect(await deploy(`-handler=own own ${version}`)).toMatch(ok);
  expect(await deploy("-handler=own -health-timeout=2s own fails")).toMatch(/HTTP 404.*exit 1$/s);
  expect([await containers("own", "{{.Image}}"), await versions("own")]).toEqual([["2"], "version=2"]);
});

test("a crash of the agent during the drain does not reject a healthy version", async () => {
  writeProject("crash", { services: { web: web("crash") } });
  expect(await deploy("crash 1")).toMatch(ok);
  const deployed = deploy("-drain=3s crash 2");
  await expect.poll(() => sh("serf services crash"), { timeout: 30_000 }).toMatch(/maintenance.*version=1/);
  await crashAgent();
  expect(await deployed).toMatch(/exit 0$/);
  expect([await containers("crash"), await versions("crash")]).toEqual([["crash-web-2 2"], "version=2"]);
});
