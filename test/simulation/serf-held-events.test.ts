/** User events of a node that has not met its cluster. */

import { expect, test } from "vitest";
import type { SerfOptions } from "../../src/serf/options.ts";
import { SerfCluster, type SimulatedNode } from "../support/fakes/serf-cluster.ts";

const snapshotPath = "/snapshot";
const nobody = "10.0.9.9";

function keep({ serf }: SimulatedNode, address: string): void {
  serf.joining.keep({ addresses: [address], replay: false, intervalMs: 30_000 });
}

/** Resolves to "sent" or the code of the error. */
function send(cluster: SerfCluster, { serf }: SimulatedNode, name: string): string {
  return cluster.settle((done) =>
    serf.userEvent(name, new Uint8Array(), false, (error) => done(error?.code ?? "sent")),
  );
}

const userEvents = ({ events }: SimulatedNode) => events.flatMap((event) => (event.kind === "user" ? event.name : []));
const warnings = ({ host }: SimulatedNode) =>
  host.logger.lines.flatMap(({ level, message }) =>
    level === "WARN" && message.includes("user event") ? message : [],
  );

function restart(cluster: SerfCluster, node: SimulatedNode, options: Partial<SerfOptions> = {}): SimulatedNode {
  cluster.network.crash(node.host);
  return cluster.start(node.name, options, node.host.address);
}

/** A seed, a member, and a member that refuses the Lamport times of its snapshot, as HashiCorp agents do after a join. */
function clusterWithHistory() {
  const cluster = new SerfCluster(1);
  const [seed, plain, restored] = cluster.startJoined(3, { snapshotPath });
  for (const name of ["v1", "v2", "v3"]) send(cluster, seed!, name);
  cluster.network.run(1_000);
  const members = [plain!, restart(cluster, restored!, { snapshotPath })];
  cluster.network.run(5_000);
  for (const { events } of members) events.length = 0;
  return { cluster, seed: seed!, members };
}

test("a node that has not joined delivers its events locally, warns, and sends them in order on joining", () => {
  const { cluster, seed, members } = clusterWithHistory();
  const node = cluster.start("node", { snapshotPath });
  cluster.network.partition([node.host], [seed.host]);
  keep(node, seed.host.address);
  node.serf.userEvent("one", new Uint8Array(), false);
  cluster.network.run(50);
  expect(userEvents(node)).toEqual(["one"]);
  expect([send(cluster, node, "two"), send(cluster, node, "two")]).toEqual(["sent", "sent"]);
  expect(warnings(node)).toEqual([expect.stringContaining("reached only this node")]);
  cluster.network.run(60_000);
  cluster.network.heal();
  cluster.network.run(300_000);
  for (const one of [node, ...members]) expect(userEvents(one)).toEqual(["one", "two", "two"]);
  const again = restart(cluster, node, { snapshotPath, replayOnRejoin: true });
  cluster.network.run(120_000);
  expect(userEvents(again)).toEqual([]);
});

test.each([
  ["is its own seed", true, 0, "a member"],
  ["is its own seed and has stopped waiting", true, 20_000, "a member"],
  ["has no seed", false, 0, "a member"],
  ["has no seed", false, 20_000, "the seed"],
])(
  "the event of a restarted seed that %s reaches all members once (%s, %i ms, %s joins)",
  (_, isOwnSeed, afterMs, joiner) => {
    const { cluster, seed, members } = clusterWithHistory();
    cluster.settle((done) => seed.serf.leave(done));
    const again = restart(cluster, seed);
    if (isOwnSeed) keep(again, again.host.address);
    cluster.network.run(afterMs);
    expect(send(cluster, again, "v4")).toBe("sent");
    cluster.network.run(10_000);
    if (joiner === "the seed") cluster.join(again, members[0]!, false);
    else cluster.join(members[0]!, again, false);
    cluster.network.run(300_000);
    expect([again, ...members].map(userEvents)).toEqual([["v4"], ["v4"], ["v4"]]);
  },
);

test("an event from a seed whose restart went unnoticed reaches every member once", () => {
  const { cluster, seed, members } = clusterWithHistory();
  const again = restart(cluster, seed);
  send(cluster, again, "v4");
  cluster.network.run(300_000);
  expect([again, ...members].map(userEvents)).toEqual([["v4"], ["v4"], ["v4"]]);
});

test("the events of a cluster's first node reach later members only with replay", () => {
  const cluster = new SerfCluster(1);
  const first = cluster.start("first");
  keep(first, first.host.address);
  for (const name of ["waiting", "alone"]) send(cluster, first, name);
  cluster.network.run(1_000);
  const [plain, replaying] = [cluster.start("plain"), cluster.start("replaying")];
  cluster.join(plain, first, false);
  cluster.join(replaying, first, true);
  cluster.network.run(120_000);
  expect([first, plain, replaying].map(userEvents)).toEqual([["waiting", "alone"], [], ["waiting", "alone"]]);
  expect(warnings(first)).toEqual([]);
});

test("a node that shuts down right after its join still sends its events, even if one seed is silent", () => {
  const cluster = new SerfCluster(1);
  const [seed, node] = [cluster.start("seed"), cluster.start("node")];
  node.serf.join([seed.host.address, nobody], false, () => undefined);
  node.serf.userEvent("done", new Uint8Array(), false);
  cluster.expectSoon(() => node.serf.joining.hasJoined, "it joins");
  node.serf.shutdown();
  cluster.network.run(1_000);
  expect(userEvents(seed)).toEqual(["done"]);
});

test("a full queue of held events refuses more, and the log names those dropped by age or at shutdown", () => {
  const cluster = new SerfCluster(1);
  const node = cluster.start("node", { eventsWaitingMax: 2 });
  keep(node, nobody);
  expect(["a", "b", "c"].map((name) => send(cluster, node, name))).toEqual(["sent", "sent", "NOT_JOINED"]);
  cluster.network.run(610_000);
  expect(send(cluster, node, "d")).toBe("sent");
  node.serf.shutdown();
  expect(userEvents(node)).toEqual(["a", "b", "d"]);
  expect(warnings(node).filter((line) => line.includes("dropped"))).toEqual([
    expect.stringMatching(/"a".*within 10m/),
    expect.stringMatching(/"b".*within 10m/),
    expect.stringMatching(/"d".*stopped/),
  ]);
});
