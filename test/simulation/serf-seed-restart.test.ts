/** The only seed of a cluster restarts, and knows no member. */

import { expect, test } from "vitest";
import type { SerfOptions } from "../../src/serf/options.ts";
import { countOf, SerfCluster, type SimulatedNode, statusOf } from "../support/serf-cluster.ts";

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

test.each(cases)("after %s it is back among %i members within 3 s each time, and never seems alone", (end, size) => {
  const { cluster, nodes } = startCluster(size, size);
  for (const downMs of [0, 300, 2_000, 10_000, 100_000]) {
    ends[end](cluster, nodes[0]!);
    cluster.network.run(downMs);
    const seed = cluster.start("node-1", {}, "10.0.0.1");
    nodes[0] = seed;
    keep(seed, ["10.0.0.1"]);
    const states = new Set<string>();
    seed.serf.joining.watch(() => states.add(seed.serf.joining.status.state));
    cluster.expectSoon(() => nodes.every((node) => countOf(node, "alive") === size), `back after ${downMs} ms`, 3_000);
    expect([...states].filter((state) => state !== "joining")).toEqual(["joined"]);
    cluster.network.run(15_000);
  }
});

test("it is back without seeds of its own and under a new name", () => {
  const { cluster, nodes } = startCluster(1, 3);
  ends["a leave"](cluster, nodes[0]!);
  const seed = cluster.start("renamed", {}, "10.0.0.1");
  cluster.expectSoon(() => countOf(seed, "alive") === 3, "it is back", 3_000);
});

test("without seeds of its own, a snapshot of the cluster that it left makes it wait for knocks", () => {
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
  ["a seed is, while the other one's machine is off,", 1],
])("%s back within 3 s", (_, count) => {
  const seeds = ["10.0.0.1", "10.0.0.2"];
  const { cluster, nodes } = startCluster(1, 5, seeds);
  for (const node of nodes.slice(0, 2)) ends["a power loss"](cluster, node);
  cluster.network.run(60_000);
  const again = nodes.slice(0, count).map(({ name, host }) => cluster.start(name, {}, host.address));
  for (const node of again) keep(node, seeds);
  cluster.expectSoon(() => again.every((node) => statusOf(node, "node-5") === "alive"), "they are back", 3_000);
});

test("forty members knock about five times a second at a missing seed, and it joins one of them", () => {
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

test("knocks do not draw in a member of another cluster that has got the seed's address", () => {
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

test("a young seed does not join a member that pings it while it leaves", () => {
  const cluster = new SerfCluster(1);
  const [seed, member] = cluster.startJoined(2) as [SimulatedNode, SimulatedNode];
  member.serf.leave(() => undefined);
  cluster.network.run(100);
  member.serf.memberlist.joiner.knocks.atAddress(seed.serf.localMember);
  cluster.network.run(1_000);
  expect(seed.host.logger.lines.filter(({ message }) => message.includes("looking for this node"))).toEqual([]);
});
