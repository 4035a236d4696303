/** Sets up a balancer and the file of its plugin, before the agent of its machine starts. */

import { readFileSync } from "node:fs";
import { requirePeer } from "../../support/peers/peers.ts";
import type { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";
import type { Server } from "../pools/server.ts";
import { startHaproxy, startNginx } from "../pools/site.ts";
import type { BalancerPlan } from "./layout.ts";

export interface Balancer extends BalancerPlan {
  /** The address and port for clients. */
  readonly front: string;
  /** Undefined for a child of the agent. */
  readonly program: RunningProcess | undefined;
  /** Puts the word "mistake" into a file of the operator, so that no reload succeeds. Returns a function that mends it. */
  spoil(): () => void;
}

interface SetUp {
  readonly plugin: string;
  readonly options: object;
  readonly operatorsFile: string;
}

/** On a machine of its own, a balancer listens only at a public address, which is not that of the gossip. */
export async function startBalancer(server: Server, plan: BalancerPlan, isApart: boolean): Promise<Balancer> {
  const address = isApart ? `10.77.0.${plan.port}` : server.host.address;
  if (isApart) await server.run([requirePeer("ip")!, "address", "add", `${address}/24`, "dev", "eth0"]);
  const setUp = plan.kind === "caddy" ? caddy : plan.kind.startsWith("nginx") ? nginx : haproxy;
  const { operatorsFile, options, plugin } = await setUp(server, plan, isApart ? address : "*");
  server.write(`state/plugins/${plugin}.json`, JSON.stringify({ plugin, enabled: true, options }));
  const spoil = () => {
    const content = readFileSync(server.outside(operatorsFile), "utf8");
    server.write(operatorsFile, `${content}\nmistake {\n`);
    return () => void server.write(operatorsFile, content);
  };
  const program = plan.kind.endsWith("child") ? undefined : server.programs.at(-1);
  return { ...plan, program, front: `${address}:${plan.port}`, spoil };
}

function poolOptions({ port, tag }: BalancerPlan, address: string) {
  return { service: "shop", bind: [`${address}:${port}`], host: ["shop.example"], tag };
}

async function haproxy(server: Server, plan: BalancerPlan, address: string): Promise<SetUp> {
  const socket = `${server.disk}/admin.sock`;
  const isChild = plan.kind === "haproxy-child";
  const base = `global
  nbthread 1
  maxconn 500
  ${isChild ? "" : `stats socket ${socket} level admin expose-fd listeners`}
defaults
  mode http
  timeout connect 5s
  timeout client 50s
  timeout server 50s
  ${plan.retries === undefined ? "" : `retries ${plan.retries}`}
`;
  const master_socket = `${server.disk}/master.sock`;
  const options = {
    ...poolOptions(plan, address),
    program: requirePeer("haproxy"),
    base_config: [server.write("base.cfg", base)],
    ...(!isChild && { run: "service", config: await startHaproxy(server, base), socket, master_socket }),
    ...(plan.kind === "haproxy-checking" && { check_path: "/ping" }),
    // HAProxy's command "add server" refuses this setting.
    ...(plan.kind === "haproxy-reloading" && { server_options: "init-addr none" }),
  };
  // A plugin without other members would keep a file with content for ten seconds.
  server.write("haproxy.cfg", "");
  return { plugin: "haproxy", options, operatorsFile: "base.cfg" };
}

async function nginx(server: Server, plan: BalancerPlan, address: string): Promise<SetUp> {
  const program = requirePeer("nginx");
  const common = { ...poolOptions(plan, address), program };
  if (plan.kind === "nginx-child") {
    const directives = [`include ${server.write("own.conf", "")};`];
    return { plugin: "nginx", options: { ...common, directives }, operatorsFile: "own.conf" };
  }
  const { config } = await startNginx(server);
  const reload = `${program} -c ${server.disk}/nginx.conf -s reload`;
  return { plugin: "nginx", options: { ...common, run: "service", config, reload }, operatorsFile: "nginx.conf" };
}

/** As in docs/guides/INTEGRATIONS.md. */
async function caddy(server: Server, { port, tag }: BalancerPlan, address: string): Promise<SetUp> {
  const global = "{\n  admin 127.0.0.1:2019\n  auto_https off\n}\n";
  const template = `${global}:${port} {
  bind ${address === "*" ? "0.0.0.0" : address}
  reverse_proxy {
    lb_policy round_robin
    lb_retries 2
    fail_duration 2s
{{#each (where alive service="shop"${tag === undefined ? "" : ` tag="${tag}"`})}}
{{#if weight}}
    to {{endpoint}}
{{/if}}
{{/each}}
  }
}
`;
  const source = server.write("Caddyfile.hbs", template);
  const destination = `${server.disk}/Caddyfile`;
  const command = ["env", `XDG_CONFIG_HOME=${server.disk}`, `XDG_DATA_HOME=${server.disk}`, requirePeer("caddy")!];
  const program = server.start([...command, "run", "--config", server.write("first/Caddyfile", global)]);
  await waitFor(() => program.output.includes("serving initial"), { what: "Caddy", witnesses: [program] });
  const check = `${command.join(" ")} validate --adapter caddyfile --config {{file}}`;
  const reload = `${command.join(" ")} reload --config ${destination}`;
  const options = { templates: [{ source, destination, check, reload }] };
  return { plugin: "template", options, operatorsFile: "Caddyfile.hbs" };
}
