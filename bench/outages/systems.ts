/** One HAProxy and three backends, with each kind of service discovery. The balancer is the only seed or server. */

import { spawnSync } from "node:child_process";
import { Server } from "../../test/faults/pools/server.ts";
import { newKey, Site, startHaproxy } from "../../test/faults/pools/site.ts";
import { root } from "../../test/releases/builds.ts";
import { requirePeer } from "../../test/support/peers/peers.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";

export interface Agent {
  readonly server: Server;
  restart(): Promise<void>;
}

export interface System {
  readonly title: string;
  readonly isInstalled: boolean;
  readonly gossipPorts: string;
  /** The first agent is that of the balancer. */
  start(sandbox: Sandbox): Promise<readonly Agent[]>;
}

// The peers' lists include failed members, and HAProxy's own checks decide. Otherwise blocked gossip would empty the pool.

const backends = ["web-1", "web-2", "web-3"];

const ours: System = {
  title: "serf-ts",
  isInstalled: true,
  gossipPorts: "7946",
  async start(sandbox) {
    const site = await Site.start(sandbox, root, ["haproxy"]);
    for (const _ of backends) site.backends.add(await site.startBackend(root));
    return site.agents;
  },
};

const hashicorp: System = {
  title: "HashiCorp Serf with a script",
  isInstalled: requirePeer("serf") !== undefined,
  gossipPorts: "7946",
  start: (sandbox) =>
    startPeer(sandbox, (server, seed, key, script) => {
      const serf = requirePeer("serf")!;
      const list = `${serf} members -status='alive|failed' -tag role=web | awk -F '[ :]+' '{print $2}'`;
      const role =
        script === undefined
          ? "-tag=role=web"
          : `-event-handler=member-join,member-leave,member-failed=${list} | sh ${script}`;
      const state = [`-snapshot=${server.disk}/snapshot`, "-rejoin", `-retry-join=${seed}`, "-retry-interval=1s"];
      return [serf, "agent", `-node=${server.name}`, `-bind=${server.host.address}`, `-encrypt=${key}`, ...state, role];
    }),
};

const consulEnv = { CHECKPOINT_DISABLE: "1" };
const consulVersion = /v(\d+\.\d+)/.exec(
  spawnSync("consul", ["version"], { env: { ...process.env, ...consulEnv }, encoding: "utf8" }).stdout ?? "",
)?.[1];

const consul: System = {
  title: `Consul ${consulVersion} with a watch`,
  isInstalled: consulVersion !== undefined,
  gossipPorts: "8300-8302",
  start: (sandbox) =>
    startPeer(sandbox, (server, seed, key, script) => {
      const { address } = server.host;
      const list = `grep -o '"Address":"10[0-9.]*"' | cut -d '"' -f 4 | sort -u | sh ${script}`;
      const watch = { type: "service", service: "web", passingonly: false, args: ["sh", "-c", list] };
      const service = { name: "web", port: 8000, check: { http: `http://${address}:8000/health`, interval: "5s" } };
      const config = {
        ...{ node_name: server.name, bind_addr: address, data_dir: `${server.disk}/consul`, encrypt: key },
        ...{ disable_update_check: true, leave_on_terminate: false },
        ...(script === undefined
          ? { retry_join: [seed], retry_interval: "1s", service }
          : { server: true, bootstrap: true, watches: [watch] }),
      };
      return ["consul", "agent", `-config-file=${server.write("consul.json", JSON.stringify(config))}`];
    }),
};

export const systems = [ours, hashicorp, consul];

/** `script`, only for the balancer: it takes addresses as its input, and makes HAProxy use them. */
type Command = (server: Server, seed: string, key: string, script: string | undefined) => readonly string[];

async function startPeer(sandbox: Sandbox, commandOf: Command): Promise<Agent[]> {
  const network = await sandbox.network();
  const balancer = await Server.add(sandbox, network, "lb");
  const script = balancer.write("update.sh", updateScript(await startHaproxy(balancer), balancer.programs[0]!.pid));
  const key = newKey();
  const startAgent = (server: Server): Agent => {
    const command = commandOf(server, balancer.host.address, key, server === balancer ? script : undefined);
    let agent = server.start(command, consulEnv);
    const restart = async (): Promise<void> => {
      // After SIGINT, the agent would leave the cluster, and so its pool.
      agent.signal("SIGTERM");
      await agent.exited;
      agent = server.start(command, consulEnv);
    };
    return { server, restart };
  };
  const agents = [startAgent(balancer)];
  for (const name of backends) {
    const server = await Server.add(sandbox, network, name);
    await server.startBackend(0);
    agents.push(startAgent(server));
  }
  return agents;
}

/** With the time limits, retries and checks of the plugin's template. */
function updateScript(config: string, master: number): string {
  return `{ cat <<END
defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
  retries 3
  option redispatch 1
listen web
  bind 127.0.0.1:8080
  balance roundrobin
END
sed '/./!d; s/.*/  server & &:8000 check inter 2s/'; } >${config}.new
cmp -s ${config}.new ${config} || { mv ${config}.new ${config}; kill -USR2 ${master}; sleep 0.5; }
`;
}
