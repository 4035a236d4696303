/** Instances with a `url` beside a release and HashiCorp Serf, and in a `data_dir` that goes back to the release. */

import { createServer } from "node:http";
import { beforeAll, describe, expect, test } from "vitest";
import { loopback } from "../support/network/loopback.ts";
import { ask, Load, WebServer } from "../support/network/web.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";
import { isAtLeast, root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;
const isTooOld = !isAtLeast(version, "0.7.0");
const lacksPeers = requirePeer("serf") === undefined || requirePeer("haproxy") === undefined;
const builds = { released: release, current: today };

/** The script of a deploy only notes the version. */
const flagsOf = (machine: Machine) => [
  `-data-dir=${machine.pathOf("data")}`,
  `-event-handler=run:deploy=cat >>${machine.pathOf("versions")}`,
];

describe.skipIf(isTooOld || lacksPeers)(`a deploy with a URL, behind a balancer of release ${version}`, async () => {
  const sandbox = useSandbox();
  const machines = {
    released: await Machine.create("released", sandbox),
    current: await Machine.create("current", sandbox),
  };
  const { current, released } = machines;
  const front = await sandbox.port();
  const url = `http://${loopback}:${front}/`;

  async function start(name: keyof typeof builds, seed: string, more: object): Promise<void> {
    const web = await WebServer.start(name);
    sandbox.onClose(() => web.close());
    const service = JSON.stringify({ name: "shop", port: web.port, check: { http: "/" }, ...more });
    await machines[name].start(builds[name], [...flagsOf(machines[name]), `-service=${service}`, `-join=${seed}`]);
  }

  beforeAll(async () => {
    const hashicorp = await sandbox.startAgent({ kind: "debian", name: "hashicorp" });
    await start("released", hashicorp.address, {});
    await start("current", hashicorp.address, { url });
    for (const machine of [released, current]) {
      await machine.ask("wait", "-members=3");
      await machine.ask("wait", "-service=shop", "-members=2");
    }
    const options = ["service=shop", `bind=${loopback}:${front}`, `program=${requirePeer("haproxy")}`];
    await released.run("plugin", "install", "haproxy", ...options);
    // A leave ends HAProxy too.
    sandbox.onClose(() => released.stop("SIGINT"));
    for (const name of Object.keys(machines))
      await waitFor(async () => (await ask(front)) === name, { what: `${name} in the pool`, witnesses: [released] });
  }, 120_000);

  test.each([
    ["current", "current"],
    ["current", "released"],
    ["released", "current"],
    ["released", "released"],
  ] as const)("the %s command deploys through the %s agent, and loses no request", async (command, local) => {
    const wanted = `${command}-${local}`;
    const load = new Load(front, 1);
    const words = ["-drain=1s", "shop", wanted];
    const { code, stdout, stderr } = await machines[local].attemptApart(builds[command], "deploy", ...words);
    await load.stop();
    // The command reads the URLs from its local agent, and an agent of 0.7.0 lists none.
    const isChecked = isAtLeast(version, "0.8.0") || (command === "current" && local === "current");
    const unchecked = `1 ok: current (${url} was not checked after the script. That needs 0.8.0`;
    expect([code, stdout], stderr).toEqual([
      0,
      expect.stringContaining(isChecked ? "2 ok: current, released\n" : unchecked),
    ]);
    expect(stderr.includes(`Checked ${url}: HTTP 200\n`)).toBe(isChecked);
    for (const machine of [released, current]) expect(machine.linesOf("versions").at(-1)).toBe(wanted);
    expect(load.failures).toEqual([]);
    expect(Object.keys(load.answers).sort()).toEqual(["current", "released"]);
  });
});

describe.skipIf(isTooOld)(`a rollback to release ${version}`, () => {
  const sandbox = useSandbox();

  test("keeps registered instances with a URL, and the record of a deploy that has failed at it", async () => {
    const machine = await Machine.create("web", sandbox);
    const port = await sandbox.port();
    const url = `http://${loopback}:${port}/`;
    const site = createServer((_, response) => {
      response.writeHead(machine.linesOf("versions").at(-1) === "bad" ? 500 : 200).end();
    });
    await new Promise<void>((resolve) => site.listen(port, loopback, resolve));
    sandbox.onClose(async () => void site.close().closeAllConnections());
    await machine.start(today, flagsOf(machine));
    const check = { command: "true" };
    for (const instance of [
      { name: "blog", id: "a", port: 81, check },
      { name: "shop", id: "b", port: 82, check, url },
      { name: "shop", id: "c", port: 83, check, url },
    ])
      await machine.run("register", JSON.stringify(instance));
    await machine.ask("wait", "-service=shop");
    const failure = `${url} worked before, and now fails: HTTP 500`;
    const output = await machine.attempt(today, "deploy", "-drain=100ms", "-health-timeout=10s", "shop", "bad");
    expect(output).toMatch(/^exit 1\n/);
    expect(output).toContain(failure);
    const listed = async () => (await machine.run("services")).replace(/ +/g, " ");

    await machine.stop("SIGTERM");
    await machine.start(release, flagsOf(machine));
    await waitFor(async () => expect(await listed()).toMatch(/blog.*:81 up.*shop.*:82 up.*shop.*:83 up/s), {
      what: "the instances",
      witnesses: [machine],
    });
    expect(await machine.attempt(release, "run", `-result=${/Run (\w+)/.exec(output)![1]}`)).toContain(failure);
    expect(await machine.run("deploy", "-drain=100ms", "shop", "good")).toMatch(/1 ok: web\n$/);
    expect(machine.linesOf("versions")).toEqual(["bad", "good"]);
  });
});
