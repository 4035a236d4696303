/** Agents on hosts of their own: a network namespace for each. Both kinds are reached in the same way, by a relay in the namespace. */

import { join } from "node:path";
import { type Agent, waitForView } from "../../test/support/agents/agent.ts";
import type { Kind } from "../../test/support/agents/serf-command.ts";
import type { HostNetwork, NetworkHost } from "../../test/support/network/netns.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { RunningProcess } from "../../test/support/system/processes.ts";
import { sleep, waitFor } from "../../test/support/wait-for.ts";
import { datagramsSent } from "../cluster/network.ts";
import type { ConnectedCluster } from "../cluster/spread.ts";
import { cpuMs, residentMB } from "../support/process-figures.ts";
import { RpcSocket } from "../support/rpc-socket.ts";

/** Connects a socket file, which all namespaces see, to the RPC port. */
const relay = `
const net = require("node:net");
const [path, port] = process.argv.slice(1);
net.createServer((client) => {
  const agent = net.connect({ port, host: "127.0.0.1", noDelay: true });
  client.pipe(agent).pipe(client);
  for (const end of [client, agent]) end.on("error", () => (client.destroy(), agent.destroy()));
}).listen(path, () => console.log("listens"));
`;
/** Joins, and the compiler's work, are over by then. */
const settleMs = 45_000;
const idleMs = 30_000;

export interface IdleLoad {
  readonly residentMB: number;
  readonly cpuMsPerSecond: number;
  readonly packetsPerSecond: number;
}

export class HostedCluster implements ConnectedCluster {
  readonly agents: Agent[] = [];
  private readonly hosts: NetworkHost[] = [];
  private readonly sockets: string[] = [];

  /** An agent for each kind. */
  static async start(
    kinds: readonly Kind[],
    sandbox: Sandbox,
    profile: "lan" | "local" = "lan",
  ): Promise<HostedCluster> {
    const cluster = new HostedCluster();
    const folder = await sandbox.folder();
    const network: HostNetwork = await sandbox.network();
    for (const [index, kind] of kinds.entries()) {
      const host = await network.addHost();
      const agent = await sandbox.startAgent({
        kind,
        host,
        name: `node-${index}`,
        profile,
        join: cluster.agents.slice(0, 1),
        args: ["-log-level=warn"],
      });
      const path = join(folder, `${index}.sock`);
      const [program, ...args] = host.exec;
      const relayArgs = [process.execPath, "-e", relay, path, `${agent.place.rpcPort}`];
      const running = new RunningProcess(program!, [...args, ...relayArgs], { title: "relay to an agent's RPC" });
      sandbox.onClose(() => running.kill());
      await waitFor(() => running.output.includes("listens"), { what: "a relay to an agent's RPC" });
      cluster.agents.push(agent);
      cluster.hosts.push(host);
      cluster.sockets.push(path);
    }
    await waitForView(cluster.agents, Object.fromEntries(cluster.agents.map(({ name }) => [name, "alive"])));
    await sleep(settleMs);
    return cluster;
  }

  get size(): number {
    return this.agents.length;
  }

  connect(): Promise<RpcSocket[]> {
    return Promise.all(this.sockets.map((path) => RpcSocket.connect(path)));
  }

  /** What an agent costs while nothing happens. */
  async measureIdle(): Promise<IdleLoad> {
    const look = async () => ({
      cpu: this.agents.reduce((sum, agent) => sum + cpuMs(agent.process.pid), 0),
      packets: this.agents.reduce((sum, agent) => sum + datagramsSent(agent.process.pid), 0),
    });
    const before = await look();
    await sleep(idleMs);
    const after = await look();
    const perSecond = (amount: number) => amount / this.size / (idleMs / 1_000);
    return {
      residentMB: this.agents.reduce((sum, agent) => sum + residentMB(agent.process.pid), 0) / this.size,
      cpuMsPerSecond: perSecond(after.cpu - before.cpu),
      packetsPerSecond: perSecond(after.packets - before.packets),
    };
  }
}
