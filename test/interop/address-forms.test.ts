/** HashiCorp Serf announces an address that it has chosen itself in 16 bytes, and takes the same one in 4 for another. */

import { expect, test } from "vitest";
import { waitForView } from "../support/agents/agent.ts";
import { whyNoNetworks } from "../support/network/netns.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";

const skip = requirePeer("serf") === undefined || (await whyNoNetworks()) !== undefined;
const sandbox = useSandbox();
const unbound = { listen: [], place: { bindPort: 7946, rpcPort: 7373 } };

test.skipIf(skip)(
  "HashiCorp Serf agents without -bind log no lasting address conflict with a serf-ts seed or successor",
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
    // Only its first request has the short form.
    expect(a.log.match(/Conflicting address for \w+/g), `${a.log}\n${successor.log}`).toEqual([
      "Conflicting address for b",
    ]);
    expect(b.log).not.toContain("Conflicting address");
  },
);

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
