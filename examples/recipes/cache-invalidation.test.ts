import assert from "node:assert/strict";
import { test } from "node:test";
import { createTestCluster } from "serf-ts/testing";
import { followInvalidations, invalidate } from "./cache-invalidation.ts";

const createCache = () => new Map(["x", "y", "z"].map((key) => [key, key]));

test("invalidating a key removes it from every member's cache and keeps the other keys", async () => {
  await using cluster = await createTestCluster({ nodes: 3 });
  const caches = cluster.nodes.map((node) => {
    const cache = createCache();
    void followInvalidations(node, cache);
    return cache;
  });
  await Promise.all([invalidate(cluster.nodes[0], "x"), invalidate(cluster.nodes[0], "y")]);
  await cluster.until(() => caches.every((cache) => cache.size === 1));
  assert.deepEqual(
    caches.map((cache) => [...cache.keys()]),
    [["z"], ["z"], ["z"]],
  );
});

test("a member empties its cache when it returns from a partition", async () => {
  await using cluster = await createTestCluster({ nodes: 2 });
  const [a, b] = cluster.nodes;
  const cache = createCache();
  void followInvalidations(b, cache);
  cluster.partition([b]);
  await cluster.until(() => b.member("node-1")?.status === "failed");
  assert.equal(cache.size, 3);
  cluster.heal();
  await cluster.until(() => cache.size === 0);
  await cluster.until(() => a.member("node-2")?.status === "alive");
});

test("a member that reads invalidation events too slowly empties its cache", async () => {
  await using cluster = await createTestCluster({ nodes: 1 });
  const [node] = cluster.nodes;
  const cache = createCache();
  void followInvalidations(node, cache, { waitingMax: 1 });
  // All of them arrive before the reader has its first turn.
  await Promise.all(Array.from({ length: 10 }, (_, index) => invalidate(node, `other-${index}`)));
  await cluster.until(() => cache.size === 0);
});

test("a starting member empties its cache when it joins, but not when others join later", async () => {
  await using cluster = await createTestCluster({ nodes: 1 });
  const node = await cluster.createSerf({ join: cluster.addresses });
  cluster.partition([node]);
  const cache = new Map<string, unknown>();
  void followInvalidations(node, cache);
  await cluster.advance(1_000);
  cache.set("x", "old");
  await invalidate(cluster.nodes[0], "x");
  await cluster.advance(60_000);
  cluster.heal();
  await node.joined;
  await cluster.advance(5_000);
  assert.equal(cache.size, 0);
  cache.set("x", "new");
  await cluster.createSerf({ join: cluster.addresses });
  await cluster.advance(5_000);
  assert.deepEqual([node.members().length, cache.size], [3, 1]);
});
