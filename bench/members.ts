// `npm run bench -- members [COUNT ...]`: what a large cluster costs one real agent, beside HashiCorp's. This process
// plays all other members, by default 10,000 and then 40,000. It needs Linux, and runs in a network of its own.

import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { cpus } from "node:os";
import { join } from "node:path";
import type { Kind } from "../test/support/agents/serf-command.ts";
import { inSandbox } from "../test/support/sandbox.ts";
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

const rows: Row[] = [];
for (const count of given.length > 0 ? given.map(Number) : [10_000, 40_000]) {
  const [ours, theirs] = [await measure("ours", count), await measure("debian", count)];
  const row = (what: string, unit: string, figure: keyof typeof ours): Row => ({
    what: `${count.toLocaleString("en-US")} members: ${what}`,
    unit,
    ours: ours[figure],
    reference: theirs[figure],
  });
  rows.push(
    row("slowest answer to a ping, during the join", "ms", "joinPingMs"),
    row("slowest answer to a ping, during five push/pulls", "ms", "pushPullPingMs"),
    row("CPU for five push/pulls", "ms", "pushPullCpuMs"),
    row("CPU in the 20 s after the join", "ms", "afterJoinCpuMs"),
    { ...row("the same with an unwatched dashboard", "ms", "afterJoinCpuMs"), ...(await measureDashboard(count)) },
    row("highest memory", "MB", "highestMB"),
  );
}
const machine = `Node ${process.version}, ${cpus().length} x ${cpus()[0]?.model.trim()}`;
console.log(`${new Date().toISOString().slice(0, 10)}, ${machine}:\n\n${formatTable(rows)}`);

async function measureDashboard(count: number) {
  return { ours: (await measure("ours", count, true)).afterJoinCpuMs, reference: undefined };
}

function measure(kind: Kind, count: number, hasDashboard = false) {
  process.stderr.write(`${count} members, ${kind}${hasDashboard ? ", with a dashboard" : ""} ...\n`);
  return inSandbox(async (sandbox) => {
    const plugins = await sandbox.folder();
    await writeFile(join(plugins, "dashboard.json"), JSON.stringify({ plugin: "dashboard", enabled: true }));
    const args = ["-log-level=warn", ...(hasDashboard ? [`-plugin-dir=${plugins}`] : [])];
    const agent = await sandbox.startAgent({ kind, name: "real", profile: "lan", args });
    const isServing = () => fetch("http://127.0.0.1:7380/", { method: "HEAD" }).then(Boolean, () => false);
    if (hasDashboard) await waitFor(isServing, { what: "the dashboard", witnesses: [agent] });
    const cluster = new PlayedCluster(count, agent.place.bindPort);
    sandbox.onClose(async () => cluster.close());
    const cpuOf = async (work: () => Promise<unknown>) => {
      const before = cpuMs(agent.process.pid);
      await work();
      return cpuMs(agent.process.pid) - before;
    };
    const knowsAll = async () => (await agent.command(["info"])).stdout.includes(`members = ${count + 1}\n`);

    const joinPingMs = await cluster.slowestPingMs(async () => {
      await agent.command(["join", cluster.address]);
      await waitFor(knowsAll, { what: "the agent to list all members", witnesses: [agent] });
    });
    const afterJoinCpuMs = await cpuOf(() => sleep(20_000));
    let pushPullCpuMs = 0;
    const pushPullPingMs = await cluster.slowestPingMs(async () => {
      pushPullCpuMs = await cpuOf(async () => {
        for (let round = 0; round < 5; round++) await cluster.pushPull();
        // The agent merges a state after it has answered.
        await sleep(500);
      });
    });
    return { joinPingMs, afterJoinCpuMs, pushPullPingMs, pushPullCpuMs, highestMB: highestMB(agent.process.pid) };
  });
}
