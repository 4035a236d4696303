// `npm run bench -- members [COUNT ...]`: what a large cluster costs one real agent, beside HashiCorp's. This process
// plays all other members, by default 10,000 and then 40,000. It needs Linux and haproxy, and
// runs in a network of its own.

import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { cpus } from "node:os";
import { join } from "node:path";
import { connectSerf } from "../src/client/index.ts";
import type { Agent } from "../test/support/agents/agent.ts";
import type { Kind } from "../test/support/agents/serf-command.ts";
import { inSandbox, type Sandbox } from "../test/support/sandbox.ts";
import { sleep, waitFor } from "../test/support/wait-for.ts";
import { PlayedCluster } from "./members/played-cluster.ts";
import { cpuMs, highestMB } from "./support/process-figures.ts";
import { formatTable, type Row } from "./support/table.ts";

const inOwnNetwork = "--in-own-network";
const [, , first, ...given] = process.argv;
if (first !== inOwnNetwork) {
  const again = [process.execPath, ...process.execArgv, process.argv[1]!, inOwnNetwork, ...process.argv.slice(2)];
  const words = ["--map-root-user", "--net", "sh", "-c", 'PATH=$PATH:/sbin ip link set lo up && exec "$@"', "sh"];
  process.exit(spawnSync("unshare", [...words, ...again], { stdio: "inherit" }).status ?? 1);
}

const pluginOptions = { dashboard: {}, dns: {}, haproxy: { bind: ["127.0.0.1:8080"], service: "shop" } };
type PluginName = keyof typeof pluginOptions;

const rows: Row[] = [];
for (const count of given.length > 0 ? given.map(Number) : [10_000, 40_000]) {
  const add = (what: string, unit: string, ours: number, reference?: number) =>
    rows.push({ what: `${count.toLocaleString("en-US")} members: ${what}`, unit, ours, reference });
  const both = async <T>(measure: (kind: Kind) => Promise<T>) =>
    [await measure("ours"), await measure("debian")] as const;

  const [ours, theirs] = await both((kind) => measurePushPulls({ kind, count }));
  const [oursShort, theirsShort] = await both((kind) => measurePushPulls({ kind, count, hasShortAddresses: true }));
  const dashboard = await inSandbox((sandbox) => startAndJoin(sandbox, { kind: "ours", count, plugin: "dashboard" }));
  add("slowest answer to a ping, during the join", "ms", ours.joinPingMs, theirs.joinPingMs);
  add("slowest answer to a ping, during five push/pulls", "ms", ours.pingMs, theirs.pingMs);
  add("CPU for five push/pulls", "ms", ours.usedMs, theirs.usedMs);
  add("the same with 4-byte addresses", "ms", oursShort.usedMs, theirsShort.usedMs);
  add("CPU in the 20 s after the join", "ms", ours.afterJoinCpuMs, theirs.afterJoinCpuMs);
  add("the same with an unwatched dashboard", "ms", dashboard.afterJoinCpuMs);
  add("highest memory", "MB", ours.highestMB, theirs.highestMB);
  const [plain, reference] = await both((kind) => measureTagChanges({ kind, count }));
  const dns = await measureTagChanges({ kind: "ours", count, plugin: "dns" });
  const haproxy = await measureTagChanges({ kind: "ours", count, plugin: "haproxy" });
  for (const rate of [100, 1] as const) {
    add(`CPU for a tag change, ${rate} a second`, "ms", plain[rate], reference[rate]);
    add("the same with dns", "ms", dns[rate]);
    add("the same with haproxy", "ms", haproxy[rate]);
  }
  add("push/pulls in a restart", "", ...(await both((kind) => countRestartPushPulls({ kind, count }))));
}
const machine = `Node ${process.version}, ${cpus().length} x ${cpus()[0]?.model.trim()}`;
console.log(`${new Date().toISOString().slice(0, 10)}, ${machine}:\n\n${formatTable(rows)}`);

interface SetUp {
  readonly kind: Kind;
  readonly count: number;
  readonly plugin?: PluginName;
  /** HashiCorp's agents send an IPv4 address in 16 bytes, unless they were started with `-bind`. */
  readonly hasShortAddresses?: boolean;
}

function measurePushPulls(setUp: SetUp) {
  return inSandbox(async (sandbox) => {
    const { agent, cluster, joinPingMs, afterJoinCpuMs } = await startAndJoin(sandbox, setUp);
    let usedMs = 0;
    const pingMs = await cluster.slowestPingMs(async () => {
      usedMs = await cpuOf(agent, async () => {
        for (let round = 0; round < 5; round++) await cluster.pushPull();
        // The agent merges a state after it has answered.
        await sleep(500);
      });
    });
    return { joinPingMs, afterJoinCpuMs, pingMs, usedMs, highestMB: highestMB(agent.process.pid) };
  });
}

/** Resolves to the CPU time of one change, by the number of changes in a second. */
function measureTagChanges(setUp: SetUp) {
  return inSandbox(async (sandbox) => {
    const { agent, cluster } = await startAndJoin(sandbox, setUp);
    const measure = async (rate: number) => {
      const changes = 20 * rate;
      const usedMs = await cpuOf(agent, async () => {
        for (let turn = 0; turn < changes; turn++) {
          cluster.changeTag(turn);
          await sleep(1_000 / rate);
        }
        // Plugins save after a quiet time.
        await sleep(1_000);
      });
      return usedMs / changes;
    };
    const figures = { 100: await measure(100), 1: await measure(1) };
    // A plugin that has failed would look cheap.
    await awaitPlugin(agent, setUp);
    return figures;
  });
}

function countRestartPushPulls(setUp: SetUp) {
  return inSandbox(async (sandbox) => {
    const snapshot = `-snapshot=${await sandbox.folder()}/snapshot`;
    const { agent, cluster, options } = await startAndJoin(sandbox, setUp, snapshot);
    agent.process.signal("SIGTERM");
    await agent.process.exited;
    cluster.pushPullCount = 0;
    const restarted = await sandbox.launchAgent({ ...options, place: agent.place });
    // An agent that overloads itself may never finish. The count then shows that.
    await awaitMembers(restarted, setUp).catch(() => process.stderr.write("The restarted agent has not joined.\n"));
    await sleep(5_000);
    return cluster.pushPullCount;
  });
}

async function startAndJoin(sandbox: Sandbox, setUp: SetUp, ...flags: string[]) {
  const { kind, count, plugin, hasShortAddresses } = setUp;
  process.stderr.write(`${count} members, ${kind}${plugin ? `, with ${plugin}` : ""} ...\n`);
  if (plugin) {
    const folder = await sandbox.folder();
    await writeFile(
      join(folder, `${plugin}.json`),
      JSON.stringify({ plugin, enabled: true, options: pluginOptions[plugin] }),
    );
    flags.push(`-plugin-dir=${folder}`);
  }
  const options = { kind, name: "real", profile: "lan", args: ["-log-level=warn", ...flags] } as const;
  const agent = await sandbox.startAgent(options);
  await awaitPlugin(agent, setUp);
  const cluster = new PlayedCluster(count, agent.place.bindPort, hasShortAddresses ? {} : { isAddressLong: true });
  sandbox.onClose(async () => cluster.close());
  const joinPingMs = await cluster.slowestPingMs(async () => {
    await agent.command(["join", cluster.address]);
    await awaitMembers(agent, setUp);
  });
  return { agent, cluster, options, joinPingMs, afterJoinCpuMs: await cpuOf(agent, () => sleep(20_000)) };
}

async function awaitPlugin(agent: Agent, { plugin }: SetUp): Promise<void> {
  if (plugin === undefined) return;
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

async function cpuOf(agent: Agent, work: () => Promise<unknown>): Promise<number> {
  const before = cpuMs(agent.process.pid);
  await work();
  return cpuMs(agent.process.pid) - before;
}
