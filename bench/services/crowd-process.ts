/** Many members in a process of their own, so that their gossip delays no measurement. It ends with its parent. */

import { formatEndpoint } from "../../src/base/address.ts";
import { connectSerf } from "../../src/client/index.ts";
import { LocalCluster } from "../../src/local-cluster/local-cluster.ts";
import { loopback } from "../../test/support/network/loopback.ts";
import { gossipKey, type Instance } from "./system.ts";

export interface CrowdOrder {
  readonly nodes: number;
  readonly instances: readonly Instance[];
  readonly profile: "lan" | "wan";
}

process.once("disconnect", () => process.exit());
process.once("message", async ({ nodes, instances, profile }: CrowdOrder) => {
  const any = { address: loopback, port: 0 };
  const rpcNodes = instances.length > 0 ? nodes : 0;
  const cluster = new LocalCluster({ nodes, rpcNodes, bind: any, rpc: any, profile, tags: {}, encryptKey: gossipKey });
  await cluster.start();
  // After the join, the gossip about that many new tags would take most of a minute.
  for (const { agent } of cluster.nodes.slice(0, rpcNodes))
    await (await connectSerf({ address: agent.rpcAddress })).register(...instances);
  await cluster.join();
  process.send!(formatEndpoint(cluster.nodes[0]!.endpoint));
});
