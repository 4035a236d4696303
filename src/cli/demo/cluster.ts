/** The demo's cluster: starts its agents, and follows what the load balancer's agent knows of them. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import type { SerfClient } from "../../client/client.ts";
import { connectSerf } from "../../client/connect.ts";
import type { RunResult } from "../../client/runs/types.ts";
import { buildSurveyQuestion } from "../../services/consumers/balancer-states.ts";
import { viewPools } from "../../services/consumers/pool-view.ts";
import { agentRunningText } from "../agent/banner.ts";
import { balancer, configPath, shopUrl, webMembers, writeMemberFiles } from "./member-files.ts";
import type { Ports } from "./ports.ts";
import type { DemoProcess, DemoProcesses } from "./processes.ts";
import { Visitor } from "./visitor.ts";

const pollMs = 100;
const waitMsMax = 60_000;
const logLinesKept = 5;

export interface WebMember {
  readonly name: string;
  /** The agent, while it runs. */
  process?: DemoProcess | undefined;
  /** The status in the member list, such as "alive" or "failed". */
  status: string;
  instances: readonly ListedInstance[];
  /** When the agent's process ended. Unset once the member is alive again. */
  endedAtMs?: number | undefined;
  /** The time from `endedAtMs` until the member list showed the failure. */
  noticedAfterMs?: number | undefined;
}

export class DemoCluster {
  readonly ports: Ports;
  readonly processes: DemoProcesses;
  readonly members: readonly WebMember[] = webMembers.map((name) => ({ name, status: "", instances: [] }));
  readonly visitor = new Visitor();
  /** Fires when the demo stops. */
  readonly signal: AbortSignal;
  /** The link that logs in to the dashboard. Empty until the cluster has started. */
  dashboardLink = "";

  constructor(ports: Ports, processes: DemoProcesses, signal: AbortSignal) {
    this.ports = ports;
    this.processes = processes;
    this.signal = signal;
  }

  /** Resolves when each web member has answered the visitor. Calls `lost` if the load balancer's agent ends later. */
  async start(lost: (error: Error) => void): Promise<void> {
    writeMemberFiles(this.processes.folder, this.ports);
    // Wait for the demo's agent before connecting. Otherwise the client could reach another agent on that port.
    await this.startAgent(balancer).running;
    const client = await connectSerf({ address: `127.0.0.1:${this.ports.rpc}` });
    this.pollMembers(client).catch((cause) => lost(new Error(`The agent of ${balancer} has ended`, { cause })));
    await Promise.all(this.members.map((member) => this.startMember(member)));
    await this.waitUntil("the load balancer and the dashboard", async () => {
      const { plugins } = await client.plugin("list", {});
      const failed = plugins.find(({ state }) => state === "failed");
      if (failed !== undefined) throw new Error(`The plugin ${failed.instance} has failed: ${failed.problem}`);
      return (
        plugins.every(({ state }) => state === "running") && (await countRoutedServers(client)) === webMembers.length
      );
    });
    const { result } = await client.plugin("call", { name: "dashboard", action: "login", words: [] });
    this.dashboardLink = String(result);
    void this.visitor.visit(shopUrl(this.ports), this.signal);
    await this.waitUntil("an answer of each member", () => this.visitor.last.size === webMembers.length);
  }

  /** Resolves to the results of the newest run or deploy. */
  async readLastResults(): Promise<readonly RunResult[]> {
    const client = await connectSerf({ address: `127.0.0.1:${this.ports.rpc}` });
    const { runs } = await client.listRuns().finally(() => client.close());
    return runs[0]?.results ?? [];
  }

  /** Returns the members whose agent the user has started by hand, after the demo's own agent was killed. */
  startedByUser(): readonly string[] {
    const isStartedByUser = ({ endedAtMs, process, status }: WebMember) => status === "alive" && !process && !endedAtMs;
    return this.members.filter(isStartedByUser).map(({ name }) => name);
  }

  agentArguments(name: string): readonly string[] {
    return ["agent", `-config-file=${configPath(this.processes.folder, name)}`];
  }

  /** Resolves when the agent runs. Rejects with its last output if it ends before that. */
  startMember(member: WebMember): Promise<void> {
    const { process, running } = this.startAgent(member.name);
    member.process = process;
    void process.ended.then(() => {
      member.process = undefined;
      member.endedAtMs = performance.now();
      member.noticedAfterMs = undefined;
    });
    return running;
  }

  /** Rejects if the condition does not hold within a minute, or if the demo stops. */
  async waitUntil(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = performance.now() + waitMsMax;
    while (!(await holds())) {
      if (performance.now() > endMs) throw new Error(`Waited ${waitMsMax / 1000} s in vain for ${what}`);
      await sleep(pollMs, undefined, { signal: this.signal });
    }
  }

  private startAgent(name: string): { process: DemoProcess; running: Promise<void> } {
    let log: string[] = [];
    let reportStart = (): void => undefined;
    const process = this.processes.start(this.agentArguments(name), (line) => {
      log = [...log, line].slice(-logLinesKept);
      if (line.includes(agentRunningText)) reportStart();
    });
    const running = new Promise<void>((resolve, reject) => {
      reportStart = resolve;
      void process.ended.then(() => reject(new Error(`The agent of ${name} did not start:\n${log.join("\n")}`)));
    });
    return { process, running };
  }

  private async pollMembers(client: SerfClient): Promise<never> {
    for (; ; await sleep(pollMs, undefined, { signal: this.signal })) {
      const [listed, instances] = await Promise.all([client.members(), client.services("shop")]);
      for (const member of this.members) {
        const status = listed.find(({ name }) => name === member.name)?.status ?? "removed";
        if (status === "failed" && member.endedAtMs !== undefined)
          member.noticedAfterMs ??= performance.now() - member.endedAtMs;
        if (status === "alive" && (member.status !== "alive" || member.process !== undefined))
          member.endedAtMs = undefined;
        member.status = status;
        member.instances = instances.filter(({ node }) => node === member.name);
      }
    }
  }
}

async function countRoutedServers(client: SerfClient): Promise<number> {
  const instances = await client.services("shop");
  const { pools } = viewPools(await client.routes(buildSurveyQuestion(instances), [balancer]), instances);
  return pools.flatMap(({ servers }) => servers).filter(({ state }) => state === "routed").length;
}
