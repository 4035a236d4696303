/** A cluster with one service, whose deploys follow each other while clients use its balancers and dashboards. */

import { writeFileSync } from "node:fs";
import { connectSerf } from "../../src/client/index.ts";
import type { Agent } from "../../test/support/agents/agent.ts";
import { ask, askWithToken, WebServer } from "../../test/support/network/web.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { sleep, waitFor } from "../../test/support/wait-for.ts";
import { gossipKey } from "../services/system.ts";

const backendCount = 3;
const requestEveryMs = 50;
/** Each list is one agent with these balancers and a dashboard. */
const balancerAgents = [["haproxy"], ["nginx"], ["haproxy", "nginx"]];
const dashboardToken = "soak";
/** The routes that an open page of the service polls. */
const dashboardPaths = [
  "/v1/agent",
  "/v1/members",
  "/v1/balancers",
  "/v1/deploys/shop",
  "/v1/service-details/shop",
  "/v1/outages",
];

export class BusySite {
  readonly measuredAgents: { readonly title: string; readonly pid: number }[] = [];
  readonly failures: string[] = [];
  private readonly sandbox: Sandbox;
  private readonly title: string;
  private readonly command: readonly string[];
  private readonly agents: Agent[] = [];
  private readonly balancerPorts: number[] = [];
  private readonly dashboardPorts: number[] = [];
  private loops: Promise<void>[] = [];
  private isEnding = false;
  private deployCount = 0;
  private requestCount = 0;

  private constructor(sandbox: Sandbox, title: string, command: readonly string[]) {
    this.sandbox = sandbox;
    this.title = title;
    this.command = command;
  }

  static async start(sandbox: Sandbox, title: string, command: readonly string[]): Promise<BusySite> {
    const site = new BusySite(sandbox, title, command);
    for (let number = 1; number <= backendCount; number++) await site.addBackend(`web-${number}`);
    site.measure(site.agents[0]!, "without plugins, leads the deploys");
    site.measure(site.agents[1]!, "without plugins");
    for (const plugins of balancerAgents) await site.addBalancer(plugins);
    return site;
  }

  beginWork(): void {
    this.loops = [
      this.repeat(1_000, () => this.deploy()),
      ...this.balancerPorts.map((port) => this.repeat(requestEveryMs, () => this.request(port))),
      ...this.dashboardPorts.map((port) =>
        this.repeat(1_000, () => Promise.all(dashboardPaths.map((path) => askWithToken(port, path, dashboardToken)))),
      ),
    ];
  }

  async endWork(): Promise<void> {
    this.isEnding = true;
    await Promise.all(this.loops);
  }

  describeWork(): string {
    const counts = `${this.deployCount} deploys, ${this.requestCount} requests, ${this.failures.length} failures`;
    return [`${this.title}: ${counts}`, ...new Set(this.failures)].join("\n  ");
  }

  private async addBackend(name: string): Promise<void> {
    const web = await WebServer.start(name);
    this.sandbox.onClose(() => web.close());
    await this.addAgent(name, [`-service=shop:${web.port}/`, "-event-handler=run:deploy=true"]);
  }

  private async addBalancer(plugins: readonly string[]): Promise<void> {
    const folder = await this.sandbox.folder();
    const ports: number[] = [];
    const install = async (plugin: string, optionsFor: (address: string) => object) => {
      const port = await this.sandbox.port();
      const options = optionsFor(`127.0.0.1:${port}`);
      writeFileSync(`${folder}/${plugin}.json`, JSON.stringify({ plugin, enabled: true, options }));
      ports.push(port);
      return port;
    };
    for (const plugin of plugins)
      this.balancerPorts.push(await install(plugin, (address) => ({ bind: [address], service: "shop" })));
    this.dashboardPorts.push(await install("dashboard", (address) => ({ listen: address, token: dashboardToken })));

    const agent = await this.addAgent(plugins.join("-"), [`-plugin-dir=${folder}`]);
    // A balancer outlives its agent, unless its plugin is removed.
    for (const plugin of plugins) this.sandbox.onClose(() => this.removePlugin(agent, plugin));
    for (const port of ports)
      await waitFor(() => askWithToken(port, "/", dashboardToken), {
        what: `an answer at ${port}`,
        witnesses: [agent],
      });
    this.measure(agent, `${plugins.join(", ")} and dashboard`);
  }

  private async addAgent(name: string, flags: readonly string[]): Promise<Agent> {
    const agent = await this.sandbox.startAgent({
      kind: "ours",
      command: this.command,
      name,
      key: gossipKey,
      profile: "lan",
      join: this.agents.slice(0, 1),
      args: [`-data-dir=${await this.sandbox.folder()}`, "-log-level=info", ...flags],
    });
    this.agents.push(agent);
    return agent;
  }

  private async removePlugin({ rpcAddress }: Agent, plugin: string): Promise<void> {
    await this.sandbox.startCommand("ours", ["plugin", "remove", plugin], { SERF_RPC_ADDR: rpcAddress }).exited;
  }

  private measure({ process }: Agent, role: string): void {
    this.measuredAgents.push({ title: `${role} (${this.title})`, pid: process.pid });
  }

  private async repeat(everyMs: number, work: () => Promise<unknown>): Promise<void> {
    while (!this.isEnding)
      await Promise.all([work().catch((error) => this.failures.push(String(error))), sleep(everyMs)]);
  }

  private async request(port: number): Promise<void> {
    this.requestCount += 1;
    await ask(port);
  }

  private async deploy(): Promise<void> {
    this.deployCount += 1;
    const client = await connectSerf({ address: this.agents[0]!.rpcAddress });
    try {
      const report = await client.deploy("shop", `${this.deployCount}`, { drainMs: 1_000 });
      if (!report.ok) throw new Error(`A deploy has failed: ${JSON.stringify(report)}`);
    } finally {
      client.close();
    }
  }
}
