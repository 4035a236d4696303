import { expect, onTestFinished, test } from "vitest";
import type { SerfNode } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

/** An instance without a port is not in its member's tags, so other nodes must fetch it. */
const worker = { services: [{ name: "worker" }] };
const keys = [..."abcdefghijklmnop"];
const notJoined = expect.objectContaining({ code: "NOT_JOINED" });

const ownersSeenBy = (node: SerfNode) => keys.map((key) => node.service("worker").ownersOf(key)[0]?.node);

async function startWorkers(time: "virtual" | "manual" = "virtual") {
  const cluster = await createTestCluster({ nodes: [worker, worker], time });
  onTestFinished(() => cluster.close());
  for (const node of cluster.nodes) node.serve("who", () => node.localMember.name);
  return cluster;
}

/** Starts a worker that cannot reach its seeds until `heal`. */
async function startCutOffWorker() {
  const cluster = await startWorkers();
  const node = await cluster.createSerf({ ...worker, join: cluster.addresses });
  cluster.partition([node]);
  node.serve("who", () => node.localMember.name);
  return { cluster, node, service: node.service("worker") };
}

test("the nodes of a new test cluster name the same owners at their first call", async () => {
  const { nodes } = await startWorkers("manual");
  expect(new Set(ownersSeenBy(nodes[0]))).toEqual(new Set(["node-1", "node-2"]));
  expect(ownersSeenBy(nodes[1])).toEqual(ownersSeenBy(nodes[0]));
});

test("after joined, or after join, the first answers have the instances of all members", async () => {
  const cluster = await startWorkers();
  const { addresses, nodes } = cluster;
  const byOption = await cluster.createSerf({ join: addresses });
  await byOption.joined;
  expect([ownersSeenBy(byOption), byOption.services().length]).toEqual([ownersSeenBy(nodes[0]), 2]);
  const byMethod = await cluster.createSerf();
  await byMethod.join(addresses.slice(0, 1));
  expect(ownersSeenBy(byMethod)).toEqual(ownersSeenBy(nodes[0]));
});

test("a starting node names no owner, and reports its instances only when it knows all of them", async () => {
  const cluster = await startWorkers();
  const node = await cluster.createSerf({ ...worker, join: cluster.addresses });
  const service = node.service("worker");
  const counts = [service.instances().length];
  service.onChange((instances) => counts.push(instances.length));
  expect(() => service.ownersOf("a")).toThrow(notJoined);
  expect(await node.fetchServices()).toHaveLength(3);
  await service.ready();
  expect(counts).toEqual([0, 3]);
});

test("the first calls with a key reach the owners", async () => {
  const cluster = await startWorkers();
  const node = await cluster.createSerf({ ...worker, join: cluster.addresses });
  node.serve("who", () => node.localMember.name);
  const answers = await Promise.all(keys.map((key) => node.service("worker").call("who", "", { key })));
  expect(answers.map(String)).toEqual(ownersSeenBy(node));
});

test("a node that cannot reach its seeds does not answer for the cluster", async () => {
  const { node, service } = await startCutOffWorker();
  node.answer("load", () => "1");
  const answers: string[] = [];
  const ask = async () => {
    for await (const { from } of node.ask("load")) answers.push(from);
  };
  await expect(ask()).rejects.toEqual(notJoined);
  expect(answers).toEqual(["node-3"]);
  await expect(node.fetchServices()).rejects.toEqual(notJoined);
  await expect(service.call("who", "", { key: "a" })).rejects.toMatchObject({ code: "NO_INSTANCE", cause: notJoined });
  expect(() => service.ownersOf("a")).toThrow(notJoined);
  expect(String(await service.call("who"))).toBe("node-3");
});

test("ready waits for the join, even if the node has an instance of its own", async () => {
  const { cluster, service } = await startCutOffWorker();
  const counted = service.ready().then(() => service.ownersOf("a", 9).length);
  await cluster.advance(60_000);
  cluster.heal();
  expect(await counted).toBe(3);
});

test("a shutdown ends the waits for the join", async () => {
  const { node, service } = await startCutOffWorker();
  const refused = expect(service.ready()).rejects.toMatchObject({ code: "NOT_RUNNING" });
  await Promise.all([node.joined, node.shutdown(), refused]);
});

test("the first node of a cluster owns all keys, and keeps answering while others join", async () => {
  await using cluster = await createTestCluster({ nodes: 0 });
  const join = ["10.0.0.1", "10.0.0.2"];
  const first = await cluster.createSerf({ ...worker, join });
  await first.joined;
  expect(new Set(ownersSeenBy(first))).toEqual(new Set(["node-1"]));
  await cluster.createSerf({ ...worker, join });
  await cluster.until(() => ownersSeenBy(first).includes("node-2"));
});

test("a member that sends no list delays joined by 3 seconds at most", async () => {
  const cluster = await startWorkers();
  cluster.crash(cluster.nodes[1]);
  const beganMs = cluster.network.nowMs;
  const node = await cluster.createSerf({ join: cluster.addresses });
  await node.joined;
  expect(cluster.network.nowMs - beganMs).toBeLessThan(3_500);
  expect(new Set(ownersSeenBy(node))).toEqual(new Set(["node-1"]));
});
