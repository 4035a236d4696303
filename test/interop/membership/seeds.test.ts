/** Agents go on looking for the members behind -retry-join, and for those behind a -join that led only to themselves. */

import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import type { Kind } from "../../support/agents/serf-command.ts";
import { loopback } from "../../support/network/loopback.ts";
import { whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const minuteMs = 60_000;

describe.skipIf((await whyNoNetworks()) !== undefined)("two halves of a cluster that forgot each other", () => {
  const sandbox = useSandbox();

  test("two halves of a cluster that forgot each other reunite through -retry-join after a partition", {
    timeout: 6 * minuteMs,
  }, async () => {
    const network = await sandbox.network();
    const hosts = await network.addHosts(4);
    const agents: Agent[] = [];
    // So that a minute does for a day.
    const env = { SERF_RECONNECT_TIMEOUT: "1s" };
    const args = [hosts[0]!, hosts[2]!].map(({ address }) => `-retry-join=${address}`);
    for (const [index, host] of hosts.entries())
      agents.push(
        await sandbox.startAgent({
          kind: "ours",
          name: `n${index + 1}`,
          host,
          args: [...args, "-retry-interval=1s"],
          env,
        }),
      );
    const all = { n1: "alive", n2: "alive", n3: "alive", n4: "alive" };
    await waitForView(agents, all);
    await network.cut(hosts.slice(0, 2), hosts.slice(2));
    await waitForView(agents.slice(0, 2), { n1: "alive", n2: "alive" }, 2 * minuteMs);
    await waitForView(agents.slice(2), { n3: "alive", n4: "alive" }, 2 * minuteMs);
    await network.heal();
    await waitForView(agents, all, 3 * minuteMs);
    expect(agents.map(({ log }) => log).join("\n")).toMatch(
      /\[INFO\] serf: Joined the members behind 10\.77\.0\.[13]:7946/,
    );
  });
});

const kinds: readonly Kind[] = requirePeer("serf") === undefined ? ["ours"] : ["ours", "debian"];

describe("an agent that is given its own address to join", () => {
  const sandbox = useSandbox();

  test.each(kinds)("an agent accepts its own address in -join and in serf join (%s)", async (kind) => {
    const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
    const self = `${loopback}:${place.bindPort}`;
    const agent = await sandbox.startAgent({ kind, name: "first", place, args: [`-join=${self}`] });
    const reached = kind === "ours" ? 0 : 1;
    expect(agent.log).toContain(`Join completed. Synced with ${reached} initial agents`);
    const { code, stdout } = await agent.command(["join", self]);
    expect([code, stdout]).toEqual([0, `Successfully joined cluster by contacting ${reached} nodes.\n`]);
  });

  test("an agent whose -join reached only itself finds another -join address that starts later", async () => {
    const [first, second] = [await sandbox.port(), await sandbox.port()];
    const args = [first, second].map((port) => `-join=${loopback}:${port}`);
    const place = { bindPort: first, rpcPort: await sandbox.port() };
    const agent = await sandbox.startAgent({ kind: "ours", name: "first", place, args });
    const later = { bindPort: second, rpcPort: await sandbox.port() };
    const other = await sandbox.startAgent({ kind: "ours", name: "second", place: later });
    await waitForView([agent, other], { first: "alive", second: "alive" }, minuteMs);
  });
});
