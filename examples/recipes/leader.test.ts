import assert from "node:assert/strict";
import { test } from "node:test";
import { createTestCluster } from "serf-ts/testing";
import { leaderOf, watchLeadership } from "./leader.ts";

const tags = { role: "worker" };

test("the next member by name becomes the leader when the leader fails", async () => {
  await using cluster = await createTestCluster({
    nodes: [{ nodeName: "a", tags }, { nodeName: "b", tags }, { nodeName: "0" }],
  });
  const [a, b] = cluster.nodes;
  const changes: boolean[] = [];
  watchLeadership(b, "worker", (isLeader) => changes.push(isLeader));
  assert.equal(await leaderOf(b, "worker"), "a");
  cluster.crash(a);
  await cluster.until(() => changes.length === 2);
  assert.deepEqual(changes, [false, true]);
});

test("each half of a partition has its own leader until the partition heals", async () => {
  await using cluster = await createTestCluster({
    nodes: [
      { nodeName: "a", tags },
      { nodeName: "b", tags },
    ],
  });
  const [a, b] = cluster.nodes;
  cluster.partition([a], [b]);
  await cluster.until(async () => (await leaderOf(b, "worker")) === "b");
  assert.equal(await leaderOf(a, "worker"), "a");
  cluster.heal();
  await cluster.until(async () => (await leaderOf(b, "worker")) === "a");
});

test("a starting node does not lead while it looks for its cluster, or if it ends before the join", async () => {
  await using cluster = await createTestCluster({ nodes: [{ nodeName: "a", tags }] });
  const join = cluster.addresses;
  const changes: string[] = [];
  const start = async (nodeName: string) => {
    const node = await cluster.createSerf({ nodeName, tags, join });
    cluster.partition([node]);
    watchLeadership(node, "worker", (isLeader) => changes.push(`${nodeName} ${isLeader}`));
    return node;
  };
  const [b, c] = [await start("b"), await start("c")];
  await cluster.advance(60_000);
  assert.deepEqual(changes, []);
  await c.leave();
  cluster.heal();
  await b.joined;
  await cluster.advance(1_000);
  assert.deepEqual(changes, ["c false", "b false"]);
});

test("a leader that shuts down stops leading", async () => {
  await using cluster = await createTestCluster({ nodes: [{ tags }] });
  const [node] = cluster.nodes;
  const changes: boolean[] = [];
  watchLeadership(node, "worker", (isLeader) => changes.push(isLeader));
  await cluster.advance(1_000);
  await node.shutdown();
  await cluster.advance(1_000);
  assert.deepEqual(changes, [true, false]);
});
