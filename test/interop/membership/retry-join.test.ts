/** Agents that keep trying to join each other become one cluster, whoever is started first. */

import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { directions } from "../../support/agents/directions.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep } from "../../support/wait-for.ts";

const skip = requirePeer("serf") === undefined;

for (const { title, founder: founderKind, newcomer: newcomerKind } of directions) {
  const parts = [
    { name: "a", kind: founderKind },
    { name: "b", kind: newcomerKind },
    { name: "c", kind: newcomerKind },
  ];
  for (const order of ["a b c", "b c a"]) {
    describe.skipIf(skip).concurrent(`retry-join: ${title}`, () => {
      const sandbox = useSandbox();

      test(`agents with -retry-join form a cluster when started one second apart in the order ${order}`, async () => {
        const ports = new Map<string, number>();
        for (const { name } of parts) ports.set(name, await sandbox.port());
        const agents: Agent[] = [];
        for (const name of order.split(" ")) {
          if (agents.length > 0) await sleep(1000);
          const kind = parts.find((part) => part.name === name)?.kind ?? founderKind;
          // Only a is known to the others; a itself knows c.
          const seed = `${loopback}:${ports.get(name === "a" ? "c" : "a")}`;
          const place = { bindPort: ports.get(name) ?? 0, rpcPort: await sandbox.port() };
          const args = [`-retry-join=${seed}`, "-retry-interval=1s"];
          agents.push(await sandbox.launchAgent({ kind, name, args, place }));
        }
        for (const agent of agents) expect(await agent.isRunning(), agent.describe()).toBe(true);
        await waitForView(agents, { a: "alive", b: "alive", c: "alive" });
      });
    });
  }
}
