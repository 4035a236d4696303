/** The only seed of a cluster restarts, and knows no member. */

import { expect, test } from "vitest";
import type { SerfOptions } from "../../src/serf/options.ts";
import { countOf, omitAges, SerfCluster, type SimulatedNode, statusOf, told } from "../support/fakes/serf-cluster.ts";

function keep({ serf }: SimulatedNode, addresses: readonly string[]): void {
  serf.joining.keep({ addresses, replay: false, intervalMs: 30_000 });
}

function startCluster(seed: number, size: number, seeds = ["10.0.0.1"], options: Partial<SerfOptions> = {}) {
  const cluster = new SerfCluster(seed);
  const nodes = cluster.startJoined(size, options);
  for (const node of nodes) keep(node, seeds);
  cluster.network.run(15_000);
  return { cluster, nodes };
}

const ends = {
  "a leave": (cluster: SerfCluster, { host, serf }: SimulatedNode) => {
    cluster.settle((done) => serf.leave(done));
    serf.shutdown();
    cluster.network.run(20);
    cluster.network.crash(host);
  },
  "a kill": (cluster: SerfCluster, { host }: SimulatedNode) => cluster.network.crash(host),
  "a power loss": (_: SerfCluster, { host }: SimulatedNode) => host.losePower(),
};

const cases = Object.keys(ends).flatMap((end) => [2, 12].map((size) => [end as keyof typeof ends, size] as const));

test.each(cases)(
  "after %s, a restarted seed rejoins its cluster of %i within 3 s and never reports being alone",
  (end, size) => {
    const { cluster, nodes } = startCluster(size, size);
    for (const downMs of [0, 300, 2_000, 10_000, 100_000]) {
      ends[end](cluster, nodes[0]!);
      cluster.network.run(downMs);
      const seed = cluster.start("node-1", {}, "10.0.0.1");
      nodes[0] = seed;
      keep(seed, ["10.0.0.1"]);
      const states = new Set<string>();
      seed.serf.joining.watch(() => states.add(seed.serf.joining.status.state));
      cluster.expectSoon(
        () => nodes.every((node) => countOf(node, "alive") === size),
        `back after ${downMs} ms`,
        3_000,
      );
      expect([...states].filter((state) => state !== "joining")).toEqual(["joined"]);
      cluster.network.run(15_000);
    }
  },
);

test("a member that left with the seed and restarts before it loses no event, and soon rejoins", () => {
  const { cluster, nodes } = startCluster(1, 3);
  for (const node of [nodes[2]!, nodes[0]!]) ends["a leave"](cluster, node);
  cluster.network.run(60_000);
  const member = cluster.start("node-3", {}, "10.0.0.3");
  cluster.network.run(2_000);
  nodes[1]!.serf.userEvent("deploy", new Uint8Array(0), false);
  cluster.network.run(10_000);
  const seed = cluster.start("node-1", {}, "10.0.0.1");
  cluster.expectSoon(() => statusOf(seed, "node-2") === "alive", "the seed is back", 3_000);
  keep(member, ["10.0.0.1"]);
  cluster.expectSoon(() => [seed, nodes[1]!].every((node) => countOf(node, "alive") === 3), "all are alive", 2_000);
  expect(told(member)).toContain("user deploy");
});

test.each([
  ["a leave", "a label", { label: "shop" }],
  ["a leave", "a key", { keys: [new Uint8Array(16)] }],
  ["a kill", "neither key nor label", {}],
] as const)("after %s, a seed with %s rejoins even with a new name and no seeds of its own", (end, _, memberlist) => {
  const { cluster, nodes } = startCluster(1, 3, ["10.0.0.1"], { memberlist });
  ends[end](cluster, nodes[0]!);
  cluster.expectSoon(() => countOf(nodes[1]!, "alive") === 2, "it is down");
  const seed = cluster.start("renamed", { memberlist }, "10.0.0.1");
  cluster.expectSoon(() => countOf(seed, "alive") === 3, "it is back", 3_000);
});

test.each([
  ["the only seed", ["10.0.0.1"]],
  ["one of two seeds", ["10.0.0.1", "10.0.0.2"]],
])("without key or label, only the node with the name of %s that has left is joined at its address", (_, seeds) => {
  const options = { tombstoneTimeoutMs: 120_000 };
  const { cluster, nodes } = startCluster(1, 3, seeds, options);
  ends["a leave"](cluster, nodes[0]!);
  const unrelated = cluster.start("unrelated", {}, "10.0.0.1");
  cluster.network.run(15 * 60_000);
  expect(statusOf(nodes[1]!, "node-1")).toBeUndefined();
  expect(unrelated.serf.members()).toHaveLength(1);
  ends["a kill"](cluster, unrelated);
  const seed = cluster.start("node-1", options, "10.0.0.1");
  cluster.expectSoon(() => countOf(seed, "alive") === 3, "it is back", 3_000);
});

test("a seed that was replaced under another name is found by its new name after it has left too", () => {
  const { cluster, nodes } = startCluster(1, 3);
  ends["a leave"](cluster, nodes[0]!);
  cluster.network.run(5_000);
  for (const name of ["successor", "node-1"]) {
    const seed = cluster.start(name, {}, "10.0.0.1");
    cluster.join(seed, nodes[1]!);
    cluster.network.run(15_000);
    ends["a leave"](cluster, seed);
    cluster.network.run(15_000);
    const again = cluster.start(name, {}, "10.0.0.1");
    cluster.expectSoon(() => countOf(again, "alive") === 3, `${name} is back`, 3_000);
    ends["a leave"](cluster, again);
  }
});

test("a seedless node with a snapshot of the cluster that it left waits 3 s for members to contact it", () => {
  const options = { snapshotPath: "/snapshot" };
  const { cluster, nodes } = startCluster(1, 2, [], options);
  ends["a leave"](cluster, nodes[0]!);
  const { joining } = cluster.start("node-1", options, "10.0.0.1").serf;
  expect(joining.status.state).toBe("joining");
  cluster.network.run(3_001);
  expect(joining.status.state).toBe("standalone");
});

test.each([
  ["two seeds that restart together are", 2],
  ["one of two seeds that restarts while the other is off is", 1],
])("%s back in the cluster within 3 s", (_, count) => {
  const seeds = ["10.0.0.1", "10.0.0.2"];
  const { cluster, nodes } = startCluster(1, 5, seeds);
  for (const node of nodes.slice(0, 2)) ends["a power loss"](cluster, node);
  cluster.network.run(60_000);
  const again = nodes.slice(0, count).map(({ name, host }) => cluster.start(name, {}, host.address));
  for (const node of again) keep(node, seeds);
  cluster.expectSoon(() => again.every((node) => statusOf(node, "node-5") === "alive"), "they are back", 3_000);
});

test("40 members together ping a missing seed about five times a second, and it joins one on its return", () => {
  const { cluster, nodes } = startCluster(1, 40);
  ends["a leave"](cluster, nodes[0]!);
  let streams = 0;
  for (const { host } of nodes.slice(1)) {
    const open = host.transport.openStream.bind(host.transport);
    host.transport.openStream = (to, ...more) => {
      if (to.address === "10.0.0.1") streams += 1;
      return open(to, ...more);
    };
  }
  cluster.network.run(60_000);
  expect(streams / 60).toBeGreaterThan(4);
  expect(streams / 60).toBeLessThan(6);
  const seed = cluster.start("node-1", {}, "10.0.0.1");
  cluster.network.run(3_000);
  expect(seed.host.logger.lines.filter(({ message }) => message.includes("looking for this node"))).toHaveLength(1);
});

test("pings for a missing seed do not pull in a member of another cluster that now has its address", () => {
  const { cluster, nodes } = startCluster(1, 3);
  ends["a kill"](cluster, nodes[0]!);
  cluster.network.run(5_000);
  const [first, heir] = [cluster.start("test-1"), cluster.start("test-2", {}, "10.0.0.1")];
  keep(heir, [first.host.address]);
  cluster.network.run(5_000);
  expect(countOf(heir, "alive")).toBe(2);
});

test.each([
  ["the seed that had left it is back", "node-2", 3],
  ["the first node of another cluster stays apart", "test-1", 1],
])("at a seed's address, while another seed is alive, %s", (_, name, size) => {
  const { cluster, nodes } = startCluster(1, 3, []);
  keep(nodes[2]!, ["10.0.0.1", "10.0.0.2"]);
  ends["a leave"](cluster, nodes[1]!);
  cluster.network.run(35_000);
  const heir = cluster.start(name, {}, "10.0.0.2");
  for (const waitMs of [3_000, 70_000]) {
    cluster.network.run(waitMs);
    expect(countOf(heir, "alive")).toBe(size);
  }
});

test("a newly started seed does not join a leaving member that pings it", () => {
  const cluster = new SerfCluster(1);
  const [seed, member] = cluster.startJoined(2) as [SimulatedNode, SimulatedNode];
  member.serf.leave(() => undefined);
  cluster.network.run(100);
  member.serf.memberlist.joiner.seedPings.pingAddress(seed.serf.localMember);
  cluster.network.run(1_000);
  expect(seed.host.logger.lines.filter(({ message }) => message.includes("looking for this node"))).toEqual([]);
});

/** Starts a node again as an agent with a data directory does. */
function restartWithMemory(
  cluster: SerfCluster,
  nodes: readonly SimulatedNode[],
  index: number,
  seeds: string[],
  options = {},
) {
  const { name, host } = nodes[index]!;
  const others = nodes.filter((node) => node.name !== name);
  const formerAlive = others.map((node) => ({ name: node.name, address: `${node.host.address}:${node.host.port}` }));
  const seed = cluster.start(name, options, host.address);
  seed.serf.joining.rejoinFormerMembers({ formerAlive, formerFailed: [], patienceMs: 60_000 });
  keep(seed, seeds);
  return seed;
}

const stateOf = ({ serf }: SimulatedNode) => serf.joining.status.state;
const userEventsOf = (node: SimulatedNode) => told(node).filter((line) => line.startsWith("user "));
const send = ({ serf }: SimulatedNode, name: string) => serf.userEvent(name, new Uint8Array(), false);

test.each(Object.keys(ends) as (keyof typeof ends)[])(
  "after %s, a seed rejoins the members that it remembers although none of them contacts it",
  (end) => {
    const { cluster, nodes } = startCluster(1, 4, []);
    ends[end](cluster, nodes[0]!);
    cluster.network.run(100_000);
    const all = [restartWithMemory(cluster, nodes, 0, ["10.0.0.1"]), ...nodes.slice(1)];
    cluster.expectSoon(() => all.every((node) => countOf(node, "alive") === 4), "it is back", 1_000);
    cluster.network.run(100_000);
    expect(all.map((node) => statusOf(node, "node-1"))).toEqual(all.map(() => "alive"));
  },
);

test("two seeds that restart together count as joined only after they reach their former members", () => {
  const seeds = ["10.0.0.1", "10.0.0.2"];
  for (let seed = 1; seed <= 10; seed++) {
    const { cluster, nodes } = startCluster(seed, 4, seeds);
    for (const node of nodes.slice(0, 2)) ends["a kill"](cluster, node);
    cluster.network.run(60_000);
    const again = [0, 1].map((index) => restartWithMemory(cluster, nodes, index, seeds));
    const joinedWith = new Map<string, string | undefined>();
    for (const node of again)
      node.serf.joining.watch(() => {
        if (stateOf(node) === "joined" && !joinedWith.has(node.name))
          joinedWith.set(node.name, statusOf(node, "node-4"));
      });
    cluster.network.run(100);
    expect([...joinedWith.values()]).toEqual(["alive", "alive"]);
  }
});

test("two seeds whose former members are powered off count as joined to each other after 3 s", () => {
  const seeds = ["10.0.0.1", "10.0.0.2"];
  const { cluster, nodes } = startCluster(1, 4, seeds);
  for (const node of nodes) ends["a power loss"](cluster, node);
  const again = [0, 1].map((index) => restartWithMemory(cluster, nodes, index, seeds));
  send(again[0]!, "deploy");
  cluster.network.run(2_900);
  expect(again.map(stateOf)).toEqual(["joining", "joining"]);
  cluster.network.run(200);
  expect(again.map(stateOf)).toEqual(["joined", "joined"]);
  cluster.network.run(1_100);
  expect(again.map(userEventsOf)).toEqual([["user deploy"], ["user deploy"]]);
});

test.each([
  ["silent keeps searching for a minute", "a power loss", "searching"],
  ["stopped becomes the first node after 3 s", "a kill", "first"],
] as const)("a lone seed whose former members are %s", (_, end, state) => {
  const { cluster, nodes } = startCluster(1, 3);
  for (const node of nodes) ends[end](cluster, node);
  const seed = restartWithMemory(cluster, nodes, 0, ["10.0.0.1"]);
  cluster.network.run(3_001);
  expect(seed.serf.joining.isSeekingCluster).toBe(state === "searching");
  expect(seed.serf.joining.isOnlySeedSearching).toBe(false);
  cluster.network.run(12_000);
  expect(seed.serf.joining.isOnlySeedSearching).toBe(state === "searching");
  cluster.network.run(44_000);
  expect(stateOf(seed)).toBe(state);
  cluster.network.run(1_000);
  expect(stateOf(seed)).toBe("first");
});

test("old events from members that send no event ages reach neither a restarted seed nor its newcomer", () => {
  const { cluster, nodes } = startCluster(1, 3, []);
  for (const node of nodes.slice(1)) omitAges(node);
  for (let count = 0; count < 20; count++) send(nodes[1]!, "old");
  cluster.network.run(5_000);
  ends["a kill"](cluster, nodes[0]!);
  cluster.network.run(40_000);
  const [seed, newcomer] = [cluster.start("node-1", {}, "10.0.0.1"), cluster.start("newcomer")];
  cluster.join(newcomer, seed, false);
  send(newcomer, "early");
  cluster.expectSoon(() => countOf(newcomer, "alive") === 4, "the former members reconnect", 300_000);
  cluster.network.run(1_000);
  send(nodes[1]!, "new");
  cluster.network.run(300_000);
  for (const node of [seed, newcomer]) expect(userEventsOf(node)).toEqual(["user early", "user new"]);
  expect(seed.host.logger.lines.filter(({ message }) => message.includes("may ignore the user events"))).toHaveLength(
    1,
  );
});

test("after a partition, the first node gets the events that it missed from members that send no ages", () => {
  const { cluster, nodes } = startCluster(1, 3, []);
  for (const node of nodes.slice(1)) omitAges(node);
  cluster.network.partition(
    [nodes[0]!.host],
    nodes.slice(1).map(({ host }) => host),
  );
  cluster.network.run(100_000);
  send(nodes[1]!, "missed");
  cluster.network.run(10_000);
  cluster.network.heal();
  cluster.expectSoon(() => userEventsOf(nodes[0]!).length === 1, "it gets the event", 300_000);
});

test.each([
  ["another name", "stranger"],
  ["the same name", "node-2"],
])("a seed does not join a node with the cluster's key and %s at a remembered address", (_, name) => {
  const options = { memberlist: { keys: [new Uint8Array(16)] } };
  const { cluster, nodes } = startCluster(1, 2, [], options);
  for (const node of nodes) ends["a kill"](cluster, node);
  const heir = cluster.start(name, options, "10.0.0.2");
  const seed = restartWithMemory(cluster, nodes, 0, ["10.0.0.1"], options);
  cluster.network.run(3_001);
  expect(stateOf(seed)).toBe("first");
  cluster.network.run(100_000);
  expect([seed, heir].map(({ serf }) => serf.members().length)).toEqual([1, 1]);
});

test("a seed does not join another cluster with the same node names at a remembered address", () => {
  const { cluster, nodes } = startCluster(1, 2, []);
  for (const node of nodes) ends["a kill"](cluster, node);
  const [namesake, heir] = [cluster.start("node-1"), cluster.start("node-2", {}, "10.0.0.2")];
  cluster.join(heir, namesake);
  const seed = restartWithMemory(cluster, nodes, 0, ["10.0.0.1"]);
  cluster.network.run(100_000);
  expect([stateOf(seed), seed.serf.members().length]).toEqual(["first", 1]);
});

test.each(["before", "after"])(
  "a member that left and rejoins %s the restarted seed has met the others is not removed by its old leave",
  (when) => {
    const cluster = new SerfCluster(1);
    const [first, witness, former] = cluster.startJoined(3) as [SimulatedNode, SimulatedNode, SimulatedNode];
    for (const version of ["1", "2", "3"]) cluster.settle((done) => former.serf.setTags({ version }, done));
    ends["a leave"](cluster, former);
    ends["a kill"](cluster, first);
    cluster.network.run(5_000);
    const seed = cluster.start("node-1", {}, "10.0.0.1");
    const member = cluster.start("node-3", {}, "10.0.0.3");
    for (const node of when === "before" ? [member, witness] : [witness, member]) {
      keep(node, ["10.0.0.1"]);
      cluster.network.run(500);
    }
    for (let second = 0; second < 60; second++) {
      expect([second, statusOf(seed, "node-3"), statusOf(witness, "node-3")]).toEqual([second, "alive", "alive"]);
      cluster.network.run(1_000);
    }
  },
);
