/** Each scenario starts one real agent, joins it to a played cluster, and measures what the phases of its work cost. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connectSerf } from "../../src/client/index.ts";
import type { Agent } from "../../test/support/agents/agent.ts";
import { type Kind, startCommand } from "../../test/support/agents/serf-command.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { sleep, waitFor } from "../../test/support/wait-for.ts";
import { cpuMs, endedChildrenCpuMs, highestMB } from "../support/process-figures.ts";
import { clusterKey, PlayedCluster } from "./played-cluster.ts";

const pluginOptions = { dashboard: {}, dns: {}, haproxy: { bind: ["127.0.0.1:8080"], service: "shop" } };
export type PluginName = keyof typeof pluginOptions;

export interface SetUp {
  readonly kind: Kind;
  /** The program that runs the agent and the command `serf members`. */
  readonly command: readonly string[];
  readonly count: number;
}

/**
 * The results of one run, by the title of their row. A figure is undefined if the agent's own periodic push/pull fell
 * into its phase, because that push/pull can double the cost.
 */
export type Figures = Readonly<Record<string, number | undefined>>;

interface Running {
  readonly agent: Agent;
  readonly cluster: PlayedCluster;
}

/** The phases follow each other in one agent, so the first ones include the work of V8's compiler. */
export async function measureWork(sandbox: Sandbox, setUp: SetUp): Promise<Figures> {
  const running = await start(sandbox, setUp);
  const { agent, cluster } = running;
  const states = repeatFiveTimes(() => cluster.sealState());
  const joined = await measurePhase(running, () => joinCluster(running, setUp), 1);
  const first = await measurePhase(running, () => pushPullAll(cluster, states));
  const later = await measurePhase(running, () => pushPullAll(cluster, states));
  // HashiCorp Serf's command asks every kind of agent, so that all get the same request.
  const lists = await measurePhase(running, () => listFiveTimes(running, "debian"));
  const tags = await measurePhase(running, () => changeTags(cluster));
  const memoryMB = highestMB(agent.process.pid);
  const beforeCommandsMs = endedChildrenCpuMs();
  await listFiveTimes(running, setUp.kind, setUp.command);
  const commandMs = (endedChildrenCpuMs() - beforeCommandsMs) / 5;
  const changedStates = repeatFiveTimes(() => {
    cluster.changeAllTags();
    return cluster.sealState();
  });
  const allChanged = await measurePhase(running, () => pushPullAll(cluster, changedStates));
  return {
    "CPU for the join, ms": joined?.cpuMs,
    "CPU for the first five push/pulls, ms": first?.cpuMs,
    "CPU for the next five push/pulls, ms": later?.cpuMs,
    "CPU for five push/pulls in which every member has changed, ms": allChanged?.cpuMs,
    "CPU of the agent for five member lists, ms": lists?.cpuMs,
    "CPU of one command `serf members`, ms": commandMs,
    "CPU for the first 1,000 tag changes, ms": tags?.cpuMs,
    "Slowest answer to a ping during the join, ms": joined?.pingMs,
    "Slowest answer to a ping during the first five push/pulls, ms": first?.pingMs,
    "Highest memory, MB": memoryMB,
    "Highest memory after every member has changed five times, MB": highestMB(agent.process.pid),
  };
}

export async function measurePlugin(sandbox: Sandbox, setUp: SetUp, plugin: PluginName): Promise<Figures> {
  const folder = await sandbox.folder();
  const file = { plugin, enabled: true, options: pluginOptions[plugin] };
  await writeFile(join(folder, `${plugin}.json`), JSON.stringify(file));
  const running = await start(sandbox, setUp, `-plugin-dir=${folder}`);
  await awaitPlugin(running.agent, plugin);
  await joinCluster(running, setUp);
  // Plugins read the member list once it is quiet.
  await sleep(3_000);
  const tags = await measurePhase(running, async () => {
    await changeTags(running.cluster);
    await sleep(1_000);
  });
  // A plugin that has failed would look cheap.
  await awaitPlugin(running.agent, plugin);
  return { [`CPU for the first 1,000 tag changes with \`${plugin}\`, ms`]: tags?.cpuMs };
}

export async function measureRestart(sandbox: Sandbox, setUp: SetUp): Promise<Figures> {
  const running = await start(sandbox, setUp, `-snapshot=${await sandbox.folder()}/snapshot`);
  const { agent, cluster, options } = running;
  await joinCluster(running, setUp);
  // The agent writes its snapshot in the background.
  await sleep(3_000);
  agent.process.signal("SIGTERM");
  await agent.process.exited;
  cluster.pushPullCount = 0;
  const restarted = await sandbox.launchAgent({ ...options, place: agent.place });
  // An agent that overloads itself may never finish. The count then shows that.
  await awaitMembers(restarted, setUp).catch(() => process.stderr.write("The restarted agent has not joined.\n"));
  await sleep(5_000);
  return { "Push/pulls in a restart": cluster.pushPullCount };
}

async function start(sandbox: Sandbox, { command, count, kind }: SetUp, ...flags: string[]) {
  const key = clusterKey.toString("base64");
  const options = { kind, command, key, name: "real", profile: "lan", args: ["-log-level=info", ...flags] } as const;
  const agent = await sandbox.startAgent(options);
  const cluster = new PlayedCluster(count, agent.place.bindPort);
  sandbox.onClose(async () => cluster.close());
  return { agent, cluster, options };
}

/** Resolves to undefined if the agent begins more push/pulls than `work` asks for. */
async function measurePhase({ agent, cluster }: Running, work: () => Promise<void>, askedPushPulls = 0) {
  const { pid } = agent.process;
  const before = { cpuMs: cpuMs(pid), pushPullCount: cluster.pushPullCount };
  const pingMs = await cluster.slowestPingMs(async () => {
    await work();
    await awaitRest(pid);
  });
  const isDisturbed = cluster.pushPullCount - before.pushPullCount > askedPushPulls;
  return isDisturbed ? undefined : { cpuMs: cpuMs(pid) - before.cpuMs, pingMs };
}

/** Waits until the process uses at most a tenth of a processor. An agent merges a state after it has answered. */
async function awaitRest(pid: number): Promise<void> {
  for (let turn = 0; turn < 100; turn++) {
    const beforeMs = cpuMs(pid);
    await sleep(300);
    if (cpuMs(pid) - beforeMs <= 30) return;
  }
}

async function joinCluster({ agent, cluster }: Running, setUp: SetUp): Promise<void> {
  await agent.command(["join", cluster.address]);
  await awaitMembers(agent, setUp);
}

async function pushPullAll(cluster: PlayedCluster, states: readonly Uint8Array[]): Promise<void> {
  for (const state of states) await cluster.pushPull(state);
}

/** A member changes before each list, because a large cluster is rarely unchanged. */
async function listFiveTimes({ agent, cluster }: Running, kind: Kind, program?: readonly string[]): Promise<void> {
  for (let turn = 0; turn < 5; turn++) {
    cluster.changeTag(turn);
    const command = startCommand(kind, ["members", `-rpc-addr=${agent.rpcAddress}`], {}, [], program);
    if ((await command.exited) !== 0) throw new Error(command.describe());
  }
}

/** Changes the tags of 100 members a second. */
async function changeTags(cluster: PlayedCluster): Promise<void> {
  for (let turn = 0; turn < 1_000; turn++) {
    cluster.changeTag(turn);
    await sleep(10);
  }
}

function repeatFiveTimes<T>(create: () => T): readonly T[] {
  return Array.from({ length: 5 }, create);
}

async function awaitPlugin(agent: Agent, plugin: PluginName): Promise<void> {
  const client = await connectSerf({ address: agent.rpcAddress });
  const runs = async () =>
    (await client.plugin("list", {})).plugins.some(
      (one) => one.plugin === plugin && one.state === "running" && one.restarts === 0,
    );
  await waitFor(runs, { what: `${plugin} to run`, witnesses: [agent] }).finally(() => client.close());
}

async function awaitMembers(agent: Agent, { count }: SetUp): Promise<void> {
  const knowsAll = async () => (await agent.command(["info"])).stdout.includes(`members = ${count + 1}\n`);
  await waitFor(knowsAll, { what: "the agent to list all members", deadlineMs: 45_000, witnesses: [agent] });
}
