/** Many that join at one moment. */

import { expect, it } from "vitest";
import { Cluster } from "./cluster.ts";

it.each([20, 100])("%i nodes that join one within a tenth of a second know all at once", (nodes) => {
  const cluster = Cluster.large(5);
  for (let started = 0; started < nodes; started++) {
    cluster.addJoining();
    cluster.network.run(100 / nodes);
  }
  expect(cluster.complete(60_000, 10)).toBeLessThanOrEqual(200);
  // Each introduces itself to those it knows, half of all on average; copies for lost packets come on top.
  expect(cluster.network.traffic.packets / nodes).toBeLessThan(nodes + 50);
});

it("tells at once of one that joins where it is calm", () => {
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

it("passes on nothing of what a node hears that knew nobody, as it joins", () => {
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
