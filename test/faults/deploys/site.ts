/** The running machines of a case. The operator works on web-1, which is the seed. */

import { requirePeer } from "../../support/peers/peers.ts";
import type { Sandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";
import { Server } from "../pools/server.ts";
import { AgentService } from "../pools/service.ts";
import { newKey } from "../pools/site.ts";
import type { Application } from "./application.ts";
import { type Balancer, startBalancer } from "./balancers.ts";
import type { Case } from "./cases.ts";
import { type Layout, layoutOf, regionOf, shopUrl } from "./layout.ts";
import { PlainProcesses } from "./plain-processes.ts";

export const oldVersion = "old";

export class Site {
  readonly drawn: Case;
  readonly layout: Layout;
  readonly agents = new Map<string, AgentService>();
  readonly applications = new Map<string, Application>();
  readonly balancers: Balancer[] = [];
  /** The member that the operator keeps from requests. */
  standby: string | undefined;
  /** The member that the operator has removed. */
  pruned: string | undefined;

  constructor(drawn: Case) {
    this.drawn = drawn;
    this.layout = layoutOf(drawn);
  }

  get caller(): AgentService {
    return this.agent("web-1");
  }

  agent(member: string): AgentService {
    return this.agents.get(member)!;
  }

  /** The members of a balancer's pool that the operator wants to get requests. */
  serving({ pool }: Balancer): string[] {
    return pool.filter((web) => web !== this.standby && web !== this.pruned);
  }

  /** Resolves to a machine for the clients. */
  async start(sandbox: Sandbox, build: string): Promise<Server> {
    const { drawn, layout } = this;
    const network = await sandbox.network();
    const encrypt_key = newKey();
    for (const name of layout.members) {
      const server = await Server.add(sandbox, network, name);
      const retry_join = name === "web-1" ? [] : [this.caller.server.host.address];
      const config = { encrypt_key, bind: server.host.address, retry_join };
      this.agents.set(name, new AgentService(server, build, config));
    }
    for (const web of layout.webs) this.prepareWeb(this.agent(web), encrypt_key);
    for (const plan of layout.balancers) {
      this.balancers.push(await startBalancer(this.agent(plan.member).server, plan, drawn.place === "apart"));
      if (drawn.machines !== "walled-regions") continue;
      await this.refuse(
        "regions",
        plan.member,
        layout.webs.filter((web) => !plan.pool.includes(web)),
        "8000-8099",
      );
    }
    if (drawn.url) for (const web of layout.webs) await this.resolveShop(this.agent(web).server);
    for (const agent of this.agents.values()) await agent.start();
    await this.untilAllAlive();
    for (const { member } of this.balancers)
      await this.untilShown(member, ["plugin", "list"], /^(?!.*starting).*running/s);
    await this.installOldVersion();
    if (layout.standby !== undefined) await this.setStandby(true);
    return Server.add(sandbox, network, "clients");
  }

  async setStandby(isOut: boolean): Promise<void> {
    const agent = this.agent(this.layout.standby!);
    if (this.drawn.machines === "weight-0") await agent.serf("tags", "-set", `weight=${isOut ? 0 : 1}`);
    else await agent.serf("maint", isOut ? "-enable" : "-disable");
    this.standby = isOut ? agent.name : undefined;
    await this.untilShown("web-1", ["members"], isOut ? /weight=0/ : /^(?!.*weight=0)/s);
  }

  /** Adds a firewall that refuses new connections from a member. Resolves to a function that removes it. */
  async refuse(name: string, from: string, to: readonly string[], ports: string): Promise<() => Promise<unknown>> {
    const nft = (command: string) => this.agent(from).server.run([requirePeer("nft")!, command]);
    const addresses = to.map((member) => this.agent(member).server.host.address).join(",");
    const rule = `ip daddr { ${addresses} } tcp dport ${ports} tcp flags == syn reject with tcp reset`;
    await nft(`table ip ${name} { chain out { type filter hook output priority 0; ${rule}; }; }`);
    return () => nft(`delete table ip ${name}`);
  }

  async untilAllAlive(): Promise<void> {
    const names = `-name=(${this.layout.members.join("|")})`;
    for (const web of this.layout.webs) await this.agent(web).serf("wait", names, `-members=${this.agents.size}`);
  }

  /** Repeats a command until its output matches, whatever its exit code. */
  async untilShown(member: string, args: readonly string[], pattern: RegExp): Promise<void> {
    const look = async () => {
      const command = this.agent(member).startCommand(...args);
      await command.exited;
      if (!pattern.test(command.stdout)) throw new Error(command.describe());
    };
    await waitFor(look, { what: `${pattern} on ${member}`, deadlineMs: 90_000, intervalMs: 1_500 });
  }

  private prepareWeb(agent: AgentService, key: string): void {
    const application = new PlainProcesses(agent, this.drawn, key);
    this.applications.set(agent.name, application);
    const config = { tags: { region: regionOf(agent.name) }, event_handlers: [application.handler] };
    agent.server.write("etc/shop.json", JSON.stringify(config));
  }

  /** Only the programs of that machine see the mount. */
  private async resolveShop(server: Server): Promise<void> {
    const [address] = this.balancers[0]!.front.split(":");
    const hosts = server.write("hosts", `127.0.0.1 localhost\n${address} ${new URL(shopUrl).hostname}\n`);
    await server.run(["mount", "--bind", hosts, "/etc/hosts"]);
  }

  private async installOldVersion(): Promise<void> {
    const { webs } = this.layout;
    if (this.drawn.deploy === "first") return;
    if (this.drawn.deploy.startsWith("repeated")) {
      const flags = [...webs.map((web) => `-node=${web}`), "-batch=100%", "-drain=1s"];
      await this.caller.serf("deploy", ...flags, "shop", oldVersion);
    } else for (const application of this.applications.values()) await application.startByHand(oldVersion);
    await this.caller.serf("wait", "-service=shop", `-members=${webs.length}`);
  }
}
