/** Which joins deliver earlier events, and which addresses a node keeps trying. */

import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { emptyBytes } from "../../src/base/bytes.ts";
import { SerfNode } from "../../src/embed/serf-node.ts";
import type { SerfOptions } from "../../src/serf/options.ts";
import { omitAges, SerfCluster, type SimulatedNode, told } from "../support/fakes/serf-cluster.ts";

const nothing = () => undefined;
const [seedAddress, ownAddress, nobody] = ["10.0.0.1", "10.0.0.2", "10.0.9.9"];
const hasEarlier = (node: SimulatedNode) => told(node).includes("user earlier");

/** A seed that has sent the event "earlier" to its peer. Gossip does not repeat it any more. */
function setUp() {
  const cluster = new SerfCluster(1);
  const seed = cluster.start("seed");
  cluster.join(cluster.start("peer", {}, "10.0.1.1"), seed);
  seed.serf.userEvent("earlier", emptyBytes, false, nothing);
  cluster.network.run(60_000);
  return { cluster, network: cluster.network, seed };
}

test.each([true, false])("a join that first reaches only the node itself keeps replay=%s for its retries", (replay) => {
  const { cluster, network, seed } = setUp();
  const node = cluster.start("new");
  network.partition([seed.host], [node.host]);
  cluster.settle((done) => node.serf.join([ownAddress, seedAddress], replay, done));
  expect(node.serf.joining.status.seeds).toEqual([ownAddress, seedAddress]);
  network.heal();
  network.run(30_000);
  expect([hasEarlier(node), node.serf.joining.status]).toMatchObject([replay, { state: "joined", seeds: [] }]);
});

test("a node does not retry a join that has failed, or that ends after its leave", () => {
  const { cluster, network } = setUp();
  const { serf } = cluster.start("new");
  cluster.settle((done) => serf.join([nobody], false, done));
  serf.join([ownAddress], false, nothing);
  serf.leave(nothing);
  network.run(30_000);
  expect(serf.joining.status.seeds).toEqual([]);
  expect(() => serf.join([seedAddress], false, nothing)).toThrow("can't Join after Leave");
});

test.each([true, false])("a member's join of itself leaves replay=%s of its seeds unchanged", (replay) => {
  const { cluster, network, seed } = setUp();
  const node = cluster.start("new");
  network.partition([seed.host], [node.host]);
  node.serf.joining.keep({ addresses: [seedAddress], replay, intervalMs: 1_000 });
  cluster.join(node, cluster.start("other"), false);
  cluster.settle((done) => node.serf.join([ownAddress], false, done));
  network.run(30_000);
  network.heal();
  network.run(30_000);
  expect([node.serf.members().length, hasEarlier(node)]).toEqual([4, replay]);
});

test("a node stays in the searching state during its retries", () => {
  const { cluster, network } = setUp();
  const { joining } = cluster.start("new").serf;
  joining.keep({ addresses: [nobody], replay: false, intervalMs: 1_000 });
  cluster.expectSoon(() => joining.status.state === "searching", "the first attempt fails");
  expect(network.runUntil(() => joining.status.state !== "searching", 30_000)).toBe(false);
});

test.each([
  [false, false],
  [true, false],
  [false, true],
])(
  "a node that a member joins first follows its own replayOnRejoin=%s or pending replay=%s",
  (replayOnRejoin, replay) => {
    const { cluster, network, seed } = setUp();
    const node = cluster.start("new", { replayOnRejoin });
    node.serf.join([nobody], replay, nothing);
    cluster.join(seed, node, false);
    network.run(2_000);
    expect(hasEarlier(node)).toBe(replayOnRejoin || replay);
  },
);

test("a join without replay overrides replayOnRejoin", () => {
  const { cluster, network, seed } = setUp();
  const node = cluster.start("new", { replayOnRejoin: true });
  cluster.join(node, seed, false);
  network.run(2_000);
  expect(hasEarlier(node)).toBe(false);
});

test("replayOnRejoin does not apply to the later push/pulls of a member", () => {
  const { cluster, network, seed } = setUp();
  const node = cluster.start("new", { replayOnRejoin: true });
  cluster.join(node, cluster.start("other"), false);
  cluster.join(seed, node, false);
  network.run(2_000);
  expect(hasEarlier(node)).toBe(false);
});

function startLibraryNode({ network }: SerfCluster, options: Partial<SerfOptions> = {}, seeds: string[] = []) {
  const lifeline = { close: async () => undefined, ref: nothing, unref: nothing };
  const node = new SerfNode(
    { nodeName: "new", ...options },
    network.createHost({ address: ownAddress }),
    lifeline,
    seeds,
  );
  const events: string[] = [];
  node.on("user", ({ name }) => void events.push(name));
  return { events, node };
}

test.each([
  [{ snapshotPath: "/snapshot", replayOnRejoin: true }, ["earlier"]],
  [{ snapshotPath: "/snapshot", replayOnRejoin: false }, []],
  [{ replayOnRejoin: true }, []],
])("a library node with %j gets the events %j from its seed", async (options, expected) => {
  const { cluster, network } = setUp();
  const { events, node } = startLibraryNode(cluster, options, [seedAddress]);
  await setImmediate(network.run(30_000));
  expect([node.members().length, events]).toEqual([3, expected]);
});

test.each([
  [seedAddress, { replay: true }, { joined: 1 }, ["earlier"]],
  [seedAddress, {}, { joined: 1 }, []],
  [ownAddress, {}, { joined: 0, reachedSelf: true }, []],
  ["exec=list", {}, { code: "JOIN_FAILED", message: expect.stringContaining("exec=list") }, []],
  [nobody, {}, { code: "JOIN_FAILED" }, []],
])("a library node's join of %s with %j ends with %j and the events %j", async (address, options, result, expected) => {
  const { cluster, network } = setUp();
  const { events, node } = startLibraryNode(cluster);
  const joined = node.join([address], options).catch((error: unknown) => error);
  await setImmediate(network.run(15_000));
  expect([await joined, events]).toMatchObject([result, expected]);
});

test.each([
  ["a join at its start", 3_000, true],
  ["its seeds", 3_001, true],
  ["a later join", 3_001, false],
])("a failed member that returns by %s after %i ms gets the events since its start: %s", (way, afterMs, expected) => {
  const cluster = new SerfCluster(1);
  const { network } = cluster;
  const [seed, former] = cluster.startJoined(2, { reconnectIntervalMs: 3_600_000 });
  network.crash(former!.host);
  network.run(120_000);
  const node = cluster.start(former!.name, {}, ownAddress);
  network.after(500, () => seed!.serf.userEvent("earlier", emptyBytes, false, nothing));
  network.run(afterMs);
  if (way === "its seeds") node.serf.joining.keep({ addresses: [seedAddress], replay: false, intervalMs: 1_000 });
  else cluster.join(node, seed!, false);
  network.run(2_000);
  expect([node.serf.joining.hasJoined, hasEarlier(node)]).toEqual([true, expected]);
});

test.each([true, false])(
  "a node that meets a newcomer before its former cluster without event ages follows replayOnRejoin=%s",
  (replayOnRejoin) => {
    const cluster = new SerfCluster(1);
    const [seed, former] = cluster.startJoined(2, { reconnectIntervalMs: 3_600_000 });
    omitAges(seed!);
    cluster.network.crash(former!.host);
    seed!.serf.userEvent("earlier", emptyBytes, false, nothing);
    cluster.network.run(120_000);
    const node = cluster.start(former!.name, { replayOnRejoin }, ownAddress);
    cluster.join(cluster.start("newcomer"), node, false);
    cluster.join(seed!, node, false);
    cluster.network.run(2_000);
    expect(hasEarlier(node)).toBe(replayOnRejoin);
  },
);

test.each([true, false])(
  "gossip is delivered before the first push/pull only with replayOnRejoin (%s)",
  (replayOnRejoin) => {
    const cluster = new SerfCluster(1);
    const [seed, former] = cluster.startJoined(2);
    cluster.network.crash(former!.host);
    const node = cluster.start(former!.name, { replayOnRejoin }, ownAddress);
    seed!.serf.userEvent("earlier", emptyBytes, false, nothing);
    cluster.network.run(1);
    expect([node.serf.joining.hasJoined, hasEarlier(node)]).toEqual([false, replayOnRejoin]);
  },
);

test("a library node tries its seeds at least every 30 seconds", () => {
  const { cluster, network } = setUp();
  const { node } = startLibraryNode(cluster, {}, [nobody]);
  network.run(600_000);
  cluster.start("late", {}, nobody);
  expect(network.runUntil(() => node.members().length === 2, 31_000)).toBe(true);
});
