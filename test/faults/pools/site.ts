/** A balancer with HAProxy, nginx and DNS, which is the only seed, and web servers behind it. All is encrypted. */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chmodSync, existsSync, readFileSync } from "node:fs";
import { readServersState } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import type { HostNetwork } from "../../support/network/netns.ts";
import { guideFile } from "../../support/pages/production-guide.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import type { Sandbox } from "../../support/sandbox.ts";
import type { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";
import type { Route } from "./clients.ts";
import { Server } from "./server.ts";
import { AgentService } from "./service.ts";

export interface Backend {
  readonly agent: AgentService;
  program: RunningProcess;
}

export class Site {
  readonly balancer: AgentService;
  readonly backends = new Set<Backend>();
  readonly downloadSeconds: number;
  key: string;
  private readonly sandbox: Sandbox;
  private readonly network: HostNetwork;
  private added = 0;
  private signingKey: Promise<string> | undefined;

  private constructor(sandbox: Sandbox, network: HostNetwork, server: Server, build: string, downloadSeconds: number) {
    this.sandbox = sandbox;
    this.network = network;
    this.downloadSeconds = downloadSeconds;
    this.key = newKey();
    this.balancer = new AgentService(server, build, { encrypt_key: this.key, retry_join: [server.host.address] });
  }

  static async start(sandbox: Sandbox, build: string, routes: readonly Route[], downloadSeconds = 0): Promise<Site> {
    const network = await sandbox.network();
    const site = new Site(sandbox, network, await Server.add(sandbox, network, "lb"), build, downloadSeconds);
    await site.balancer.start();
    for (const route of routes) await site.balancer.serf("plugin", "install", route, ...(await site.prepare(route)));
    return site;
  }

  get agents(): readonly AgentService[] {
    return [this.balancer, ...[...this.backends].map(({ agent }) => agent)];
  }

  /** The caller adds it to `backends`. */
  async startBackend(build: string): Promise<Backend> {
    const server = await Server.add(this.sandbox, this.network, `web-${++this.added}`);
    const retry_join = [this.balancer.server.host.address];
    // This network has no domain, and older builds know no URL.
    const services = (guideFile("web.json")["services"] as { url?: string }[]).map(({ url: _, ...one }) => one);
    const agent = new AgentService(server, build, { encrypt_key: this.key, retry_join, services });
    const program = await server.startBackend(this.downloadSeconds);
    await agent.start();
    return { agent, program };
  }

  /** Gives a backend the guide's handler with scripts for the trial. Resolves to the key that signs its runs. */
  async allowRuns({ agent }: Backend): Promise<string> {
    this.signingKey ??= this.sandbox.folder().then((folder) => {
      execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", `${folder}/key`]);
      return `${folder}/key`;
    });
    const key = await this.signingKey;
    const { server } = agent;
    const [handler] = guideFile("deploy.json")["event_handlers"] as [object];
    const signers = server.write("etc/allowed_signers", `trial ${readFileSync(`${key}.pub`, "utf8")}`);
    const event_handlers = [
      { ...handler, signers, script: `cat >${server.disk}/version && kill -HUP $(cat ${server.disk}/pid)` },
      { ...handler, signers, script: `touch ${server.disk}/restart`, events: "run:restart" },
    ];
    server.write("etc/deploy.json", JSON.stringify({ event_handlers }));
    agent.reload();
    const hasHandlers = async () => (await agent.serf("info")).includes("run:restart");
    await waitFor(hasHandlers, { what: `the handlers of ${agent.name}`, witnesses: [agent], intervalMs: 500 });
    return key;
  }

  /** From now on HAProxy gives its clients a cookie that leads back to their backend. */
  async makeSticky(): Promise<void> {
    const times = ["timeout connect 5s", "timeout client 30s", "timeout server 30s"];
    const cookies = ["cookie SERVER insert indirect nocache dynamic", "dynamic-cookie-key trial"];
    const { server } = this.balancer;
    const global = ["global", `stats socket ${server.disk}/admin.sock level admin expose-fd listeners`];
    const base = server.write("base.cfg", [...global, "defaults", "mode http", ...times, ...cookies, ""].join("\n"));
    await this.balancer.serf("plugin", "configure", "haproxy", `base_config=${base}`);
  }

  /** Puts a mistake into the configuration of nginx, so that no reload succeeds. Returns a function that mends it. */
  breakNginx(): () => void {
    const { server } = this.balancer;
    const main = readFileSync(server.outside("nginx.conf"), "utf8");
    server.write("nginx.conf", `${main} mistake;`);
    return () => void server.write("nginx.conf", main);
  }

  /** The sorted addresses in a pool. A server that HAProxy has but does not use is marked. */
  async pool(route: Route): Promise<readonly string[]> {
    const { server } = this.balancer;
    if (route === "dns")
      return (await server.run(["dig", "+short", "@127.0.0.1", "-p", "8600", "web.service.serf"]))
        .split(/\s+/)
        .filter(Boolean)
        .sort();
    if (route === "nginx")
      return [...readFileSync(server.outside("upstreams.conf"), "utf8").matchAll(/server ([\d.]+):8000 weight/g)]
        .map(([, address]) => address!)
        .sort();
    const states = readServersState(await this.balancer.serf("plugin", "haproxy", "servers"));
    return states
      .filter(({ backend }) => backend !== "blog")
      .map(({ address, admin, weight }) =>
        admin === "ready" && weight === 1 ? address : `${address} ${admin} ${weight}`,
      )
      .sort();
  }

  /** Starts the program of a route as a service. Returns the options of its plugin. */
  private async prepare(route: Route): Promise<readonly string[]> {
    const { server } = this.balancer;
    const { disk } = server;
    if (route === "dns") return [];
    if (route === "haproxy") {
      const config = await startHaproxy(server);
      const sockets = [`socket=${disk}/admin.sock`, `master_socket=${disk}/master.sock`];
      return ["run=service", `config=${config}`, ...sockets, "bind=127.0.0.1:8080", "service=web"];
    }
    const { config, pid } = await startNginx(server);
    return ["run=service", `config=${config}`, `reload=kill -HUP ${pid}`, "bind=127.0.0.1:8081", "service=web"];
  }
}

export function newKey(): string {
  return randomBytes(32).toString("base64");
}

/** Starts an HAProxy without servers, whose master listens at master.sock. Returns the path of its file. */
export async function startHaproxy(server: Server, base = ""): Promise<string> {
  const config = server.write("haproxy.cfg", "frontend none\n  bind 127.0.0.1:8080\n  timeout client 1s\n");
  const files = ["-f", server.write("base.cfg", base), "-f", config];
  const haproxy = server.start([requirePeer("haproxy")!, "-W", "-S", `${server.disk}/master.sock`, ...files]);
  await waitFor(() => /Loading success|New worker/.test(haproxy.output), { what: "HAProxy", witnesses: [haproxy] });
  return config;
}

/** Starts an nginx whose nginx.conf includes the empty file `config`. */
export async function startNginx(server: Server): Promise<{ config: string; pid: number }> {
  const { disk } = server;
  const config = server.write("upstreams.conf", "");
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${disk}/${name};`,
  );
  const http = `access_log off; ${temporary.join(" ")} include ${config};`;
  const main = server.write(
    "nginx.conf",
    `daemon off; pid ${disk}/nginx.pid; error_log stderr; events {} http { ${http} }`,
  );
  chmodSync(server.outside(""), 0o755);
  const nginx = server.start([requirePeer("nginx")!, "-c", main]);
  await waitFor(() => existsSync(server.outside("nginx.pid")), { what: "nginx", witnesses: [nginx] });
  return { config, pid: nginx.pid };
}
