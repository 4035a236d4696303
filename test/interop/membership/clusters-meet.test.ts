/** Two clusters that have grown apart from each other become one, and what becomes of one whose halves gave each other up. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { directions } from "../../support/agents/directions.ts";
import type { Kind } from "../../support/agents/serf-command.ts";
import { whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const key = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";
const isMissing = requirePeer("serf") === undefined;
const hasNoNetworks = isMissing || (await whyNoNetworks()) !== undefined;

/** In the LAN profile, and a little more. */
const gossipToTheDeadMs = 33_000;
const reconnectMs = 2_000;

const statuses = (names: readonly string[], status: string) => Object.fromEntries(names.map((name) => [name, status]));

/** Each agent, as a sentence for a failure, to have logged this event. */
const waitForEvent = (agents: readonly Agent[], name: string, deadlineMs = 30_000) =>
  waitFor(
    () => {
      for (const agent of agents) expect(agent.log, agent.name).toContain(`user-event: ${name}\n`);
    },
    { what: `everybody to hear of ${name}`, deadlineMs, witnesses: agents },
  );

describe.skipIf(isMissing).concurrent.each(directions)("merging two encrypted clusters: $title", (direction) => {
  const sandbox = useSandbox();
  const [west, east]: [Agent[], Agent[]] = [[], []];

  test("two encrypted clusters form separately, each with its own members and events", {
    concurrent: false,
  }, async () => {
    const grow = async (cluster: Agent[], side: string, kinds: readonly Kind[]) => {
      for (const [index, kind] of kinds.entries()) {
        const name = `${side}-${index + 1}`;
        const args = [`-tag=side=${side}`];
        const seeds = cluster.slice(0, 1);
        cluster.push(await sandbox.startAgent({ kind, name, key, profile: "lan", join: seeds, args }));
      }
      await waitForView(
        cluster,
        statuses(
          cluster.map(({ name }) => name),
          "alive",
        ),
      );
    };
    await grow(west, "west", [direction.founder, "ours", "debian"]);
    await grow(east, "east", [direction.newcomer, "ours", "debian"]);
    for (let count = 1; count <= 5; count++) await west[1]!.command(["event", `west-${count}`]);
    await east[1]!.command(["event", "-coalesce=false", "east-1"]);
    await waitForEvent(west, "west-5");
    await waitForEvent(east, "east-1");
    // In the end there is one name more to give up: a member that was forced out of one of them.
    await east[2]!.kill();
    await waitForView(east.slice(0, 2), { "east-1": "alive", "east-2": "alive", "east-3": "failed" });
    expect((await east[0]!.command(["force-leave", "east-3"])).code).toBe(0);
    await waitForView(east.slice(0, 2), { "east-1": "alive", "east-2": "alive", "east-3": "left" });
  });

  test("a single join merges two clusters, with all their members and tags", { concurrent: false }, async () => {
    const { code, stdout } = await east[0]!.command(["join", west[0]!.address]);
    expect([code, stdout]).toEqual([0, "Successfully joined cluster by contacting 1 nodes.\n"]);
    const agents = [...west, ...east.slice(0, 2)];
    const alive = statuses(
      agents.map(({ name }) => name),
      "alive",
    );
    // Only by the push/pull itself, or a later one, half a minute away, does anybody learn of members that are gone.
    for (const agent of agents)
      await waitFor(
        async () => {
          const { "east-3": gone = "unknown", ...others } = Object.fromEntries(
            (await agent.members()).map(({ name, status }) => [name, status]),
          );
          expect(others).toEqual(alive);
          expect(["left", "unknown"]).toContain(gone);
        },
        { what: `${agent.name} to see both clusters`, witnesses: agents, deadlineMs: 90_000 },
      );
    const tags = (await west[2]!.members())
      .filter(({ name }) => alive[name])
      .map(({ name, tags }) => [name, tags["side"]]);
    expect(Object.fromEntries(tags)).toEqual(Object.fromEntries(agents.map(({ name }) => [name, name.slice(0, 4)])));
  });

  test("two merged clusters share events, queries and keys", { concurrent: false }, async () => {
    const agents = [...west, ...east.slice(0, 2)];
    for (const agent of [west[1]!, east[1]!]) {
      await agent.command(["event", "-coalesce=false", `together-${agent.name}`]);
      await waitForEvent(agents, `together-${agent.name}`);
      const { stdout } = await agent.command(["query", "-format=json", "-timeout=5s", "anybody"]);
      expect((JSON.parse(stdout) as { Acks: string[] }).Acks.toSorted()).toEqual(
        agents.map(({ name }) => name).toSorted(),
      );
      expect((await agent.command(["keys", "-list"])).stdout).toContain("[5/5]");
    }
    for (const agent of agents) expect(agent.log.match(/EventMemberFailed: (?!east-3)/g)).toBeNull();
  });

  // Its gossip can miss a member. A push/pull repairs that for an event, but nothing does for a query.
  test("events, queries and key requests of a HashiCorp agent reach the other cluster", {
    concurrent: false,
  }, async () => {
    const sender = west[2]!;
    await sender.command(["event", "-coalesce=false", "across"]);
    await waitForEvent([...west, ...east.slice(0, 2)], "across", 75_000);
    const { stdout } = await sender.command(["query", "-format=json", "-timeout=5s", "anybody"]);
    expect((JSON.parse(stdout) as { Acks: string[] }).Acks.length).toBeGreaterThan(west.length);
    expect((await sender.command(["keys", "-list"])).stdout).toMatch(/\[5\/5\]|4\/5 nodes reported success/);
  });
});

/** Two hosts in the west and two in the east, each side with one agent of either kind, cut off from each other until both sides see it. */
async function comeApart(sandbox: Sandbox) {
  const network = await sandbox.network();
  const hosts = await network.addHosts(4);
  const config = join(await sandbox.folder(), "agent.json");
  // Instead of 30 s.
  await writeFile(config, JSON.stringify({ reconnect_interval: `${reconnectMs}ms` }));
  const agents: Agent[] = [];
  for (const [index, kind] of (["ours", "debian", "ours", "debian"] as const).entries()) {
    const name = `${index < 2 ? "west" : "east"}-${kind}`;
    const args = [`-config-file=${config}`];
    const seeds = agents.slice(0, 1);
    agents.push(await sandbox.startAgent({ kind, name, key, profile: "lan", host: hosts[index]!, join: seeds, args }));
  }
  const [west, east] = [agents.slice(0, 2), agents.slice(2)];
  const [westNames, eastNames] = [west.map(({ name }) => name), east.map(({ name }) => name)];
  const all = { ...statuses(westNames, "alive"), ...statuses(eastNames, "alive") };
  await waitForView(agents, all);
  await network.cut(hosts.slice(0, 2), hosts.slice(2));
  await waitForView(west, { ...all, ...statuses(eastNames, "failed") });
  await waitForView(east, { ...all, ...statuses(westNames, "failed") });
  return { network, agents, all, west, east, westNames, eastNames };
}

const minuteMs = 60_000;

const giveUp = async (agent: Agent, names: readonly string[]): Promise<void> => {
  for (const name of names) expect((await agent.command(["force-leave", name])).code, name).toBe(0);
};

// These tests take up to 70 seconds if no gossip is lost. Each of their waits can add a minute for a push/pull.
describe.skipIf(hasNoNetworks).concurrent("a partitioned cluster", { timeout: 5 * minuteMs }, () => {
  const sandbox = useSandbox();

  test("a split cluster reunites by itself if only one half has force-left the other", async () => {
    const { network, agents, all, west, eastNames } = await comeApart(sandbox);
    await giveUp(west[1]!, eastNames);
    await waitForView(west, { ...all, ...statuses(eastNames, "left") });
    await network.heal();
    // A leave that overtakes its refutation is put right by a push/pull, which is half a minute away, or, where the member will not hear
    // of it, after a minute. Only HashiCorp's may go on holding each other for leaving, as they do among themselves.
    const kinds = new Map(agents.map(({ name, kind }) => [name, kind]));
    for (const agent of agents)
      await waitFor(
        async () => {
          const members = await agent.members();
          expect(members).toHaveLength(agents.length);
          for (const { name, status } of members)
            if (status !== "leaving" || agent.kind === "ours" || kinds.get(name) === "ours")
              expect(status, `${agent.name} about ${name}`).toBe("alive");
        },
        { what: `${agent.name} to see everybody`, witnesses: agents, deadlineMs: 2 * minuteMs },
      );
  });

  test("two halves that force-left each other stay apart until a join, and then all members are alive", async () => {
    const { network, agents, all, west, east, westNames, eastNames } = await comeApart(sandbox);
    await giveUp(west[0]!, eastNames);
    await giveUp(east[1]!, westNames);
    const views = async (): Promise<void> => {
      await waitForView(west, { ...all, ...statuses(eastNames, "left") });
      await waitForView(east, { ...all, ...statuses(westNames, "left") });
    };
    await views();
    // Within so long memberlist still gossips to the dead, which would find them.
    await sleep(gossipToTheDeadMs);
    await network.heal();
    await sleep(4 * reconnectMs);
    await views();
    expect((await west[0]!.command(["join", east[0]!.address])).code).toBe(0);
    await waitForView(agents, all);
  });
});
