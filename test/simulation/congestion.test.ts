import { expect, test } from "vitest";
import { SerfCluster, told } from "../support/fakes/serf-cluster.ts";

/**
 * The first node reaches the last `behind` members over a slow link, by default of 1 Mbit/s. Its sockets are full while
 * 30 kB wait there. `link.most` is the longest queue in bytes.
 */
function startBurst(members: number, events: number, { behind = members - 1, bytesPerMs = 125 } = {}) {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(members);
  cluster.network.run(10_000);
  const { serf, host } = nodes[0]!;
  const { clock, random, timers, transport } = host;
  const slow = nodes.slice(-behind).map((node) => node.serf.localMember.address);
  const link = { freeMs: 0, most: 0, accepted: 0 };
  const waitMs = () => Math.max(0, link.freeMs - clock.monotonicMs());
  const send = transport.sendPacket.bind(transport);
  transport.sendPacket = (to, packet) => {
    if (!slow.includes(to.address)) return send(to, packet);
    link.freeMs = clock.monotonicMs() + waitMs() + packet.length / bytesPerMs;
    link.most = Math.max(link.most, waitMs() * bytesPerMs);
    timers.after(waitMs(), () => send(to, packet));
  };
  Object.defineProperty(transport, "isCongested", { get: () => waitMs() * bytesPerMs > 30_000 });
  for (let count = 0; count < events; count++)
    serf.userEvent(`e${count}`, random.fill(new Uint8Array(400)), false, () => void link.accepted++);
  const countEvents = () => nodes.map((node) => told(node).filter((line) => line.startsWith("user")).length);
  return { cluster, nodes, link, send, countEvents };
}

test.each([
  [4, 300],
  [24, 70],
])("a burst among %i members waits for a slow link, and so does its caller", (members, events) => {
  const { cluster, nodes, link, countEvents } = startBurst(members, events);
  cluster.network.run(1_000);
  expect(link.accepted).toBeLessThan(events);
  cluster.network.run(12_000);
  expect(link.most).toBeLessThan(45_000);
  expect(countEvents()).toEqual(nodes.map(() => events));
  expect(nodes.flatMap(told).filter((line) => line.startsWith("member-failed"))).toEqual([]);
});

test.each([
  ["slow", 3, 8],
  ["slow", 12, 8],
  ["dead", 3, 0.001],
])("a %s path to one of %i members delays no event for the others", (_, members, bytesPerMs) => {
  const { cluster, countEvents } = startBurst(members, 300, { behind: 1, bytesPerMs });
  cluster.network.run(2_000);
  expect(countEvents().slice(0, -1)).toEqual(Array(members - 1).fill(300));
});

test("a burst waits for a slow link that leads to most members, although one member answers quickly", () => {
  const { cluster, link } = startBurst(5, 300, { behind: 3 });
  cluster.network.run(5_000);
  expect(link.most).toBeLessThan(45_000);
});

test("the answers of the machine's own containers do not open a slow link", () => {
  const { cluster, link, nodes } = startBurst(5, 300, { behind: 2 });
  const containers = nodes.slice(1, 3).map(({ serf }) => serf.localMember.address);
  Object.assign(nodes[0]!.host.transport, { isOwnContainer: (address: string) => containers.includes(address) });
  cluster.network.run(5_000);
  expect(link.most).toBeLessThan(45_000);
});

test("a shutdown sends the accepted events that wait for the link", () => {
  const { cluster, nodes, link, send, countEvents } = startBurst(4, 60);
  const { host, serf } = nodes[0]!;
  host.transport.sendPacket = () => undefined;
  link.freeMs = Number.POSITIVE_INFINITY;
  cluster.network.run(10);
  expect(countEvents()[1]).toBeLessThan(60);
  host.transport.sendPacket = send;
  serf.shutdown();
  cluster.network.run(2_000);
  expect(countEvents()).toEqual([60, 60, 60, 60]);
});
