import { expect, onTestFinished, test, vi } from "vitest";
import { LocalCluster } from "../../src/local-cluster/local-cluster.ts";
import { sleep } from "../support/wait-for.ts";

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
