/** Many that join at one moment. */

import { expect, it } from "vitest";
import { Cluster } from "./cluster.ts";

it.each([20, 100])("%i nodes that join one seed within 100 ms have complete member lists 200 ms later", (nodes) => {
  const cluster = Cluster.large(5);
  for (let started = 0; started < nodes; started++) {
    cluster.addJoining();
    cluster.network.run(100 / nodes);
  }
  expect(cluster.complete(60_000, 10)).toBeLessThanOrEqual(200);
  // Each introduces itself to those it knows, half of all on average; copies for lost packets come on top.
  expect(cluster.network.traffic.packets / nodes).toBeLessThan(nodes + 50);
});

it("a join in a quiet cluster reaches all members within 30 ms", () => {
  const cluster = new Cluster();
  cluster.grow(20);
  cluster.run(10_000);
  cluster.add().memberlist.join(["10.0.0.1"], () => {});
  expect(cluster.runUntil(() => cluster.nodes.every(({ memberlist }) => memberlist.aliveCount === 21), 1_000)).toBe(
    true,
  );
  const startedMs = cluster.network.nowMs;
  cluster.add().memberlist.join(["10.0.0.1"], () => {});
  cluster.runUntil(() => cluster.nodes.every(({ memberlist }) => memberlist.aliveCount === 22), 1_000);
  expect(cluster.network.nowMs - startedMs).toBeLessThan(30);
});

it("a node's first join queues only one broadcast, not one for each member that it learns of", () => {
  const cluster = new Cluster();
  cluster.grow(10);
  cluster.run(30_000);
  const newcomer = cluster.add();
  let queued = 0;
  newcomer.memberlist.join(["10.0.0.1"], () => {
    queued = newcomer.memberlist.inspect().broadcasts.length;
  });
  cluster.run(100);
  expect([newcomer.memberlist.aliveCount, queued]).toEqual([11, 1]);
});
