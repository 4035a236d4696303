import { expect, onTestFinished, test, vi } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { LocalCluster } from "../../../src/local-cluster/local-cluster.ts";
import { sleep } from "../../support/wait-for.ts";

test("a node of serf dev does not join a member that probes it before it is known", async () => {
  const free = { address: "127.0.0.1", port: 0 };
  const cluster = new LocalCluster({
    nodes: 3,
    rpcNodes: 0,
    bind: free,
    rpc: free,
    profile: "lan",
    tags: {},
    encryptKey: "",
  });
  onTestFinished(() => cluster.stop());
  await cluster.start();
  await cluster.join();
  // A node pauses after such a join, which its own join can cause.
  await sleep(600);
  const { serf } = cluster.nodes[1]!.agent;
  const join = vi.spyOn(serf.memberlist, "join");
  serf.joining.handlePing({ ...cluster.nodes[2]!.endpoint, name: "node-4" }, true);
  expect(join).not.toHaveBeenCalled();
});

test("the member lists of serf dev stay complete when an agent joins from outside", async () => {
  const free = { address: "127.0.0.1", port: 0 };
  const cluster = new LocalCluster({
    nodes: 2,
    rpcNodes: 0,
    bind: free,
    rpc: free,
    profile: "lan",
    tags: {},
    encryptKey: "",
  });
  onTestFinished(() => cluster.stop());
  await cluster.start();
  await cluster.join();
  const startJoin = cluster.nodes.map(({ endpoint }) => `127.0.0.1:${endpoint.port}`);
  const options = { nodeName: "guest", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", startJoin };
  const guest = await createAgent(options, { printLine: () => undefined });
  onTestFinished(() => guest.shutdown());
  await expect.poll(() => cluster.nodes.map(({ agent }) => agent.serf.memberlist.aliveCount)).toEqual([3, 3]);
  expect(cluster.census()).toMatchObject({ nodes: 2, complete: 2, stale: 0 });
});
