/** A killed process is known to have failed before a suspicion ends, and that nothing else is taken for one. Mixed clusters of five, with the LAN profile. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import type { Kind } from "../../support/agents/serf-command.ts";
import { type NetworkHost, whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const noDebian = requirePeer("serf") === undefined;
const noNetworks = noDebian || (await whyNoNetworks()) !== undefined;

/** The shortest suspicion of the original in so small a cluster, with these timings. */
const suspicionMsMin = 4_000;
const kinds: readonly Kind[] = ["ours", "debian", "ours", "debian", "ours"];

async function startCluster(sandbox: Sandbox, hosts: readonly NetworkHost[] = []): Promise<Agent[]> {
  const start = (kind: Kind, index: number, join: readonly Agent[]) => {
    const host = hosts[index];
    return sandbox.startAgent({
      kind,
      name: `${kind}-${index + 1}`,
      join,
      profile: "lan",
      ...(host === undefined ? {} : { host }),
    });
  };
  const first = await start(kinds[0]!, 0, []);
  const others = await Promise.all(kinds.slice(1).map((kind, index) => start(kind, index + 1, [first])));
  const agents = [first, ...others];
  await waitForView(agents, Object.fromEntries(agents.map(({ name }) => [name, "alive"])));
  // News of the joins settles, and each knows how long its neighbours take to answer.
  await sleep(4_000);
  return agents;
}

function holdsForFailed(agent: Agent, name: string): boolean {
  return agent.log.includes(`EventMemberFailed: ${name}`);
}

describe.skipIf(noDebian).concurrent.each([
  ["ours", 4],
  ["debian", 3],
] as const)("a killed process (%s)", (_, victimIndex) => {
  const sandbox = useSandbox();

  test("all members, including HashiCorp Serf, mark a killed process as failed before a suspicion timeout", {
    timeout: 60_000,
  }, async () => {
    const agents = await startCluster(sandbox);
    const [victim] = agents.splice(victimIndex, 1);
    await victim!.kill();
    for (const agent of agents)
      await waitFor(() => holdsForFailed(agent, victim!.name), {
        what: `${agent.name} to hold ${victim!.name} for failed`,
        deadlineMs: 30_000,
        witnesses: [agent],
      });
    const logs = agents.map(({ log }) => log).join("\n");
    expect(logs).toContain(`Marking ${victim!.name} as failed, its host refuses connections`);
    expect(logs).not.toContain(`Marking ${victim!.name} as failed, suspect timeout reached`);
  });
});

describe.skipIf(noDebian).concurrent("a process that is stopped", () => {
  const sandbox = useSandbox();

  test("a paused process is not marked as failed before HashiCorp Serf's minimum suspicion timeout", {
    timeout: 60_000,
  }, async () => {
    const agents = await startCluster(sandbox);
    const [stopped] = agents.splice(4, 1);
    stopped!.process.signal("SIGSTOP");
    const stoppedAtMs = performance.now();
    try {
      await waitFor(
        async () => (await agents[0]!.command(["members", "-detailed"], "ours")).stdout.includes("Suspected by"),
        {
          what: "the suspicion to be shown",
          witnesses: agents,
        },
      );
      // HashiCorp's client passes over what it does not know.
      expect(await agents[0]!.command(["members", "-format=json"], "debian")).toMatchObject({ code: 0 });
      while (performance.now() - stoppedAtMs < suspicionMsMin) {
        expect(agents.filter((agent) => holdsForFailed(agent, stopped!.name)).map(({ name }) => name)).toEqual([]);
        await sleep(50);
      }
    } finally {
      stopped!.process.signal("SIGCONT");
    }
    await waitForView(agents, Object.fromEntries([...agents, stopped!].map(({ name }) => [name, "alive"])));
  });
});

describe
  .skipIf(noNetworks)
  .concurrent("a firewall that rejects, with a reset, what one member sends to another", () => {
    const sandbox = useSandbox();

    test("no member is marked as failed when a firewall rejects the traffic from one member to another", {
      timeout: 60_000,
    }, async () => {
      const network = await sandbox.network();
      const hosts = await network.addHosts(kinds.length);
      const agents = await startCluster(sandbox, hosts);
      const [observer, member] = [hosts[0]!, hosts[4]!];
      await reject(observer, member);
      for (let waitedMs = 0; waitedMs < 15_000; waitedMs += 500) {
        await sleep(500);
        for (const agent of agents) expect(agent.log).not.toContain("EventMemberFailed");
      }
      // The rules did what this test believes.
      expect(await rejected(member)).toBeGreaterThan(5);
    });
  });

async function reject(from: NetworkHost, to: NetworkHost): Promise<void> {
  const rules = `table inet serf_ts_test {
    chain input {
      type filter hook input priority 0;
      ip saddr ${from.address} meta l4proto tcp counter reject with tcp reset
      ip saddr ${from.address} meta l4proto udp counter reject
    }
  }`;
  const [command, ...args] = [...to.exec, "nft", "-f", "-"];
  const done = promisify(execFile)(command!, args);
  done.child.stdin?.end(rules);
  await done;
}

async function rejected(host: NetworkHost): Promise<number> {
  const [command, ...args] = [...host.exec, "nft", "list", "table", "inet", "serf_ts_test"];
  const { stdout } = await promisify(execFile)(command!, args);
  return [...stdout.matchAll(/counter packets (\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
}
