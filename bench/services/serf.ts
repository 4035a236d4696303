/** Agents of serf-ts with default timing. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connectSerf } from "../../src/client/index.ts";
import { loopback } from "../../test/support/network/loopback.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import type { CrowdOrder } from "./crowd-process.ts";
import { gossipKey, type Instance, type System } from "./system.ts";

export const serfTs: System = {
  title: "serf-ts",
  zone: "serf",
  updates: ["socket"],

  async start(sandbox, { name, join, dnsPort, dashboardPort, pool }) {
    const [plugins, data] = [await sandbox.folder(), await sandbox.folder()];
    const install = (plugin: string, options: object) =>
      writeFileSync(`${plugins}/${plugin}.json`, JSON.stringify({ plugin, enabled: true, options }));
    if (dnsPort) install("dns", { listen: [`${loopback}:${dnsPort}`] });
    if (dashboardPort) install("dashboard", { listen: `${loopback}:${dashboardPort}` });
    if (pool) install("haproxy", { bind: [`${loopback}:${pool.port}`], service: "web", check: pool.check });
    const args = [`-plugin-dir=${plugins}`, `-data-dir=${data}`, "-log-level=info"];
    if (join) args.push(`-join=${join.address}`);
    const agent = await sandbox.startAgent({ kind: "ours", name, key: gossipKey, profile: "lan", args });
    return { pid: agent.process.pid, ...(await control(sandbox, agent.address, agent.rpcAddress)) };
  },

  async startCrowd(sandbox, size, instances) {
    const address = await startOthers(sandbox, { nodes: size - 1, instances, profile: "lan" });
    const owner = await serfTs.start(sandbox, { name: "owner", join: { address } });
    if (instances.length > 0) await owner.register(instances);
    return { owner, allGossip: true };
  },
};

/** Resolves to the address of one of the members. */
export async function startOthers(sandbox: Sandbox, order: CrowdOrder): Promise<string> {
  const child = fork(new URL("crowd-process.ts", import.meta.url));
  sandbox.onClose(async () => child.kill());
  child.send(order);
  return (await once(child, "message"))[0];
}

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
