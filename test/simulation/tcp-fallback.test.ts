import { expect, test } from "vitest";
import { countOf, SerfCluster, type SimulatedNode, statusOf, told } from "../support/fakes/serf-cluster.ts";

const blocked = { loss: 1 };
const streamsOf = ({ serf }: SimulatedNode) => serf.memberlist.tcpFallback.members().length;
const warningsOf = ({ host }: SimulatedNode) =>
  host.logger.lines.filter(({ level }) => level === "WARN" || level === "ERR").map(({ message }) => message);
const failuresOf = (node: SimulatedNode) => told(node).filter((line) => line.startsWith("member-failed"));

function startWithoutUdp(count: number, from?: { address: string }[], to?: { address: string }[], seed = 1) {
  const cluster = new SerfCluster(seed);
  cluster.network.setLink(from, to, blocked);
  const nodes = Array.from({ length: count }, (_, index) => cluster.start(`n${index + 1}`));
  for (const node of nodes.slice(1)) cluster.join(node, nodes[0]!);
  cluster.network.run(8_000);
  return { cluster, network: cluster.network, nodes };
}

function expectFastDelivery({ network }: SerfCluster, nodes: readonly SimulatedNode[]): void {
  for (const sender of [nodes[0]!, nodes.at(-1)!]) {
    const name = `at-${network.nowMs}`;
    let acks = 0;
    sender.serf.userEvent(name, new Uint8Array(0), false);
    sender.serf.query("q", new Uint8Array(0), { requestAck: true }, { acked: () => void acks++ });
    network.run(20);
    expect(nodes.filter((node) => told(node).includes(`user ${name}`)).length).toBe(nodes.length);
    expect(acks).toBe(nodes.length);
  }
}

test.each([
  ["to one member", undefined, [{ address: "10.0.0.5" }], [1, 1, 1, 1, 4]],
  ["from one member", [{ address: "10.0.0.5" }], undefined, [1, 1, 1, 1, 4]],
  ["between all members", undefined, undefined, [4, 4, 4, 4, 4]],
])("with UDP blocked %s, packets go over TCP after one warning, and return to UDP", (_, from, to, streams) => {
  const { cluster, network, nodes } = startWithoutUdp(5, from, to);
  expect(nodes.map((node) => countOf(node, "alive"))).toEqual([5, 5, 5, 5, 5]);
  expectFastDelivery(cluster, nodes);
  network.run(180_000);
  expect(nodes.map(streamsOf)).toEqual(streams);
  network.clearLinks();
  network.run(7_000);
  expect(nodes.map(streamsOf)).toEqual([0, 0, 0, 0, 0]);
  expectFastDelivery(cluster, nodes);
  for (const node of nodes)
    expect(warningsOf(node)).toEqual([expect.stringContaining("Open UDP port 7946 on 10.0.0.")]);
  expect(nodes.flatMap(failuresOf)).toEqual([]);
});

test("a member without UDP has TCP fallback streams to 39 others within 8 seconds", () => {
  const { cluster, nodes } = startWithoutUdp(40, undefined, [{ address: "10.0.0.40" }]);
  expect(nodes.map(streamsOf)).toEqual([...Array(39).fill(1), 39]);
  expectFastDelivery(cluster, nodes);
});

test("a healthy cluster has the same network traffic with and without the TCP fallback", () => {
  const [on, off] = [200, 0].map((fallbackStreamsMax) => {
    const cluster = new SerfCluster(1);
    cluster.startJoined(8, { memberlist: { fallbackStreamsMax } });
    cluster.network.run(60_000);
    return cluster.network.traffic;
  });
  expect(on).toEqual(off);
});

test("30 % packet loss opens no TCP fallback stream", () => {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(8);
  cluster.network.setLoss(0.3);
  expect(cluster.network.runUntil(() => nodes.some((node) => streamsOf(node) > 0), 120_000)).toBe(false);
});

test.each([1, 3, 4, 6, 7])(
  "without UDP, a member that is cut off delays no other, fails, and comes back (seed %i)",
  (seed) => {
    const { cluster, network, nodes } = startWithoutUdp(5, undefined, undefined, seed);
    const others = nodes.slice(0, 4);
    network.partition(
      others.map(({ host }) => host),
      [nodes[4]!.host],
    );
    expectFastDelivery(cluster, others);
    cluster.expectSoon(() => others.every((node) => statusOf(node, "n5") === "failed"), "n5 fails", 10_000);
    network.run(120_000);
    expect(nodes.map(streamsOf)).toEqual([3, 3, 3, 3, 0]);
    network.heal();
    cluster.expectSoon(() => nodes.every((node) => streamsOf(node) === 4), "n5 is back", 45_000);
    network.run(5_000);
    expectFastDelivery(cluster, nodes);
    expect(new Set(others.flatMap(failuresOf))).toEqual(new Set(["member-failed n5"]));
  },
);

test("without UDP, a process that ends is marked as failed within 2 seconds", () => {
  const { cluster, nodes } = startWithoutUdp(5);
  nodes.pop()!.serf.shutdown();
  cluster.expectSoon(() => nodes.every((node) => statusOf(node, "n5") === "failed"), "n5 fails", 2_000);
});

test("the TCP fallback drops packets instead of queueing them when a stream is congested", () => {
  const { nodes } = startWithoutUdp(2);
  const { serf, host } = nodes[0]!;
  const message = host.random.fill(new Uint8Array(50_000));
  for (let sent = 0; sent < 20; sent++) serf.memberlist.sendBestEffort(serf.memberlist.member("n2")!, message);
  expect(host.metrics.counters.get("memberlist.fallback.dropped")).toBeGreaterThan(5);
});

test.each([0, 1])("a node respects a limit of %i TCP fallback streams in each direction, and stays alive", (limit) => {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(5);
  const limited = cluster.start("limited", { memberlist: { fallbackStreamsMax: limit } });
  cluster.join(limited, nodes[0]!);
  cluster.network.setLink(undefined, [limited.host], blocked);
  cluster.network.run(60_000);
  expect(streamsOf(limited)).toBeGreaterThanOrEqual(limit);
  expect(streamsOf(limited)).toBeLessThanOrEqual(2 * limit);
  expect(nodes.flatMap(failuresOf)).toEqual([]);
  if (limit === 0) expect(warningsOf(nodes[0]!).join()).toContain("Was able to connect to limited");
});

test("acks that arrive after the ping timeout cause no TCP fallback traffic", () => {
  const [on, off] = [200, 0].map((fallbackStreamsMax) => {
    const cluster = new SerfCluster(1);
    cluster.startJoined(5, { memberlist: { fallbackStreamsMax } });
    cluster.network.setLatency(300);
    cluster.network.run(60_000);
    return cluster.network.traffic;
  });
  expect(on).toEqual(off);
});

test("UDP packets that take longer than a whole probe open at most one TCP fallback stream per node", () => {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(8);
  cluster.network.setConditions({ reordering: 1, reorderingMs: 8_000 });
  cluster.network.run(15_000);
  expect(cluster.network.runUntil(() => nodes.some((node) => streamsOf(node) > 1), 120_000)).toBe(false);
});

test("TCP fallback streams close when UDP works again, even with a latency of 3 s", () => {
  const { network, nodes } = startWithoutUdp(5);
  network.clearLinks();
  network.setLatency(3_000);
  network.run(30_000);
  expect(nodes.map(streamsOf)).toEqual([0, 0, 0, 0, 0]);
});

test("a node that gets late acks opens its TCP fallback streams slowly, but opens them all", () => {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(21);
  const [node, ...others] = nodes.map(({ host }) => host);
  const { network } = cluster;
  network.setLink([node!], others.slice(0, 10), { latency: 700 });
  network.run(10_000);
  for (const other of nodes.slice(1)) other.serf.memberlist.tcpFallback.recordMissedAck = () => undefined;
  network.setLink([node!], others.slice(10), blocked);
  network.run(20_000);
  expect(streamsOf(nodes[0]!)).toBeLessThan(4);
  cluster.expectSoon(() => streamsOf(nodes[0]!) === 10, "all streams are open", 300_000);
});
