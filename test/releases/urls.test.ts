/** Instances with a `url` beside a release and HashiCorp Serf. */

import { beforeAll, describe, expect, test } from "vitest";
import { loopback } from "../support/network/loopback.ts";
import { ask, Load, WebServer } from "../support/network/web.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";
import { root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;
const lacksPeers = requirePeer("serf") === undefined || requirePeer("haproxy") === undefined;
const builds = { released: release, current: today };

/** The script of a deploy only notes the version. */
const flagsOf = (machine: Machine) => [
  `-data-dir=${machine.pathOf("data")}`,
  `-event-handler=run:deploy=cat >>${machine.pathOf("versions")}`,
];

describe.skipIf(lacksPeers)(`a deploy with a URL, behind a balancer of release ${version}`, async () => {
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
    expect([code, stdout], stderr).toEqual([0, expect.stringContaining("2 ok: current, released\n")]);
    expect(stderr).toContain(`Checked ${url}: HTTP 200\n`);
    for (const machine of [released, current]) expect(machine.linesOf("versions").at(-1)).toBe(wanted);
    expect(load.failures).toEqual([]);
    expect(Object.keys(load.answers).sort()).toEqual(["current", "released"]);
  });
});
