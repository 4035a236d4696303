/** Agents of serf-ts with default timing. Those of a crowd run in this process. */

import { writeFileSync } from "node:fs";
import { formatEndpoint } from "../../src/base/address.ts";
import { connectSerf } from "../../src/client/index.ts";
import { LocalCluster } from "../../src/local-cluster/local-cluster.ts";
import { loopback } from "../../test/support/network/loopback.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { gossipKey, type Instance, type System } from "./system.ts";

export const serfTs: System = {
  title: "serf-ts",
  zone: "serf",
  updates: ["socket"],

  async start(sandbox, { name, join, dnsPort, pool }) {
    const [plugins, data] = [await sandbox.folder(), await sandbox.folder()];
    const install = (plugin: string, options: object) =>
      writeFileSync(`${plugins}/${plugin}.json`, JSON.stringify({ plugin, enabled: true, options }));
    if (dnsPort) install("dns", { listen: [`${loopback}:${dnsPort}`] });
    if (pool) install("haproxy", { bind: [`${loopback}:${pool.port}`], service: "web", check: pool.check });
    const args = [`-plugin-dir=${plugins}`, `-data-dir=${data}`, "-log-level=info"];
    if (join) args.push(`-join=${join.address}`);
    const agent = await sandbox.startAgent({ kind: "ours", name, key: gossipKey, profile: "lan", args });
    return { pid: agent.process.pid, ...(await control(sandbox, agent.address, agent.rpcAddress)) };
  },

  async startCrowd(sandbox, nodes, instances) {
    const any = { address: loopback, port: 0 };
    const cluster = new LocalCluster({
      nodes,
      rpcNodes: nodes,
      bind: any,
      rpc: any,
      profile: "lan",
      tags: {},
      encryptKey: gossipKey,
    });
    sandbox.onClose(() => cluster.stop());
    await cluster.start();
    const owners = await Promise.all(
      cluster.nodes.map(({ endpoint, agent }) => control(sandbox, formatEndpoint(endpoint), agent.rpcAddress)),
    );
    // After the join, the gossip about that many new tags would take most of a minute.
    if (instances.length > 0) for (const owner of owners) await owner.register(instances);
    await cluster.join();
    return { owner: owners[0]!, allGossip: true };
  },
};

async function control(sandbox: Sandbox, address: string, rpcAddress: string) {
  const client = await connectSerf({ address: rpcAddress });
  sandbox.onClose(async () => client.close());
  return {
    address,
    register: (instances: readonly Instance[]) => client.register(...instances),
    deregister: ({ name, id }: Instance) => client.deregister(name, { id }),
    countInstances: async () => (await client.services()).length,
  };
}
