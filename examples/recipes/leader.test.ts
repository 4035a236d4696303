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
  assert.equal(leaderOf(b, "worker"), "a");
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
  await cluster.until(() => leaderOf(b, "worker") === "b");
  assert.equal(leaderOf(a, "worker"), "a");
  cluster.heal();
  await cluster.until(() => leaderOf(b, "worker") === "a");
});
