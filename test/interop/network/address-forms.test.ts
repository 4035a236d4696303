/** HashiCorp Serf announces an address that it has chosen itself in 16 bytes, and takes the same one in 4 for another. */

import { expect, test } from "vitest";
import { waitForView } from "../../support/agents/agent.ts";
import { whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const skip = requirePeer("serf") === undefined || (await whyNoNetworks()) !== undefined;
const sandbox = useSandbox();
const unbound = { listen: [], place: { bindPort: 7946, rpcPort: 7373 } };

test.skipIf(skip)(
  "HashiCorp Serf agents without -bind log no address conflict with a serf-ts seed or successor",
  async () => {
    const hosts = await (await sandbox.network()).addHosts(3);
    const start = (kind: "ours" | "debian", name: string, at: number, seedAt?: number) => {
      const args = seedAt === undefined ? [] : [`-join=${hosts[seedAt]!.address}`];
      return sandbox.startAgent({ ...unbound, kind, name, host: hosts[at]!, args });
    };
    const seed = await start("ours", "seed", 0);
    const [a, b] = [await start("debian", "a", 1, 0), await start("debian", "b", 2, 0)];
    const alive = { seed: "alive", a: "alive", b: "alive" } as const;
    await waitForView([seed, a, b], alive);
    await b.kill();
    await waitForView([seed, a], { ...alive, b: "failed" });
    const successor = await start("ours", "b", 2, 1);
    await waitForView([seed, a, successor], alive);
    expect(a.log + b.log).not.toContain("Conflicting address");
  },
);

/** Starts a HashiCorp Serf seed, and kills its member b. The seed logs a conflict if b returns in another form. */
async function killPredecessor(listen: readonly string[]) {
  const hosts = await (await sandbox.network()).addHosts(2);
  const seed = await sandbox.startAgent({ kind: "debian", name: "seed", host: hosts[0]! });
  const b = { name: "b", host: hosts[1]!, listen, join: [seed] };
  const predecessor = await sandbox.startAgent({ ...b, kind: "debian" });
  await waitForView([seed], { seed: "alive", b: "alive" });
  await predecessor.kill();
  const expectSuccessor = async () => {
    const hasTag = async () => (await seed.members()).some(({ tags }) => tags["by"] === "successor");
    await waitFor(hasTag, { what: "the tag of the successor", witnesses: [seed] });
    expect(seed.log).not.toContain("Conflicting address");
  };
  return { seed, b, expectSuccessor };
}

test.skipIf(skip).each(["-bind=0.0.0.0", "-bind=10.77.0.2", "-advertise=10.77.0.2", "-iface=eth0"])(
  "an agent with %s announces its address in the same form as HashiCorp Serf",
  async (flag) => {
    const { b, expectSuccessor } = await killPredecessor([flag]);
    await sandbox.startAgent({ ...b, kind: "ours", args: ["-tag=by=successor"] });
    await expectSuccessor();
  },
);

test.skipIf(skip)("a library node without bind announces its address in the same form as HashiCorp Serf", async () => {
  const { seed, b, expectSuccessor } = await killPredecessor([]);
  const options = JSON.stringify({ nodeName: "b", tags: { by: "successor" }, join: [seed.address] });
  const script = `import("${new URL("../../../dist/index.js", import.meta.url)}").then((it) => it.createSerf(${options}))`;
  const [program, ...args] = [...b.host.exec, process.execPath, "-e", script];
  const node = new RunningProcess(program!, args, { title: "the library node" });
  sandbox.onClose(() => node.kill());
  await expectSuccessor();
});

test.skipIf(skip).each(["leave", "kill"] as const)(
  "HashiCorp Serf agents without -bind follow the tags of a successor that starts after a %s, and of the next",
  async (ending) => {
    const hosts = await (await sandbox.network()).addHosts(3);
    const start = (kind: "ours" | "debian", name: string, at: number) => {
      const args = at === 0 ? [] : [`-join=${hosts[0]!.address}`];
      return sandbox.startAgent({ ...unbound, kind, name, host: hosts[at]!, args, profile: "lan" });
    };
    const members = [await start("debian", "seed", 0), await start("debian", "a", 1)];
    let b = await start("debian", "b", 2);
    await waitForView([...members, b], { seed: "alive", a: "alive", b: "alive" });
    for (const [turn, kind] of (["ours", "ours", "debian"] as const).entries()) {
      await b[ending]();
      b = await start(kind, "b", 2);
      await b.command(["tags", `-set=by=${turn}`]);
      for (const member of members) {
        const seen = async () => (await member.members()).find(({ name }) => name === "b");
        await waitFor(async () => expect(await seen()).toMatchObject({ status: "alive", tags: { by: `${turn}` } }), {
          what: `the tag of successor ${turn}`,
          witnesses: [member, b],
        });
      }
    }
  },
);
