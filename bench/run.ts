/** `npm run bench -- run [peers] [scale] [output] [events]`: `serf run` beside others, on many agents, with much output, and what a script costs its agent. */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { loadConfig } from "../src/agent/config/config.ts";
import { connectSerf } from "../src/client/index.ts";
import { LocalCluster } from "../src/local-cluster/local-cluster.ts";
import type { Agent } from "../test/support/agents/agent.ts";
import { median } from "../test/support/measuring/median.ts";
import { inSandbox, type Sandbox } from "../test/support/sandbox.ts";
import { RunningProcess } from "../test/support/system/processes.ts";
import { sleep, waitFor } from "../test/support/wait-for.ts";
import { type Contender, startConsul, startSsh } from "./run/peers.ts";
import { cpuMs, residentMB } from "./support/process-figures.ts";
import { withUnit } from "./support/table.ts";

const serf = fileURLToPath(new URL("../dist/serf.cjs", import.meta.url));
const key = Buffer.alloc(32, 1).toString("base64");
const names = Array.from({ length: 20 }, (_, index) => `web-${index + 1}`);
const parts: Readonly<Record<string, () => Promise<void>>> = { peers, scale, output, events };

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts);
assert.ok(
  chosen.every((name) => name in parts),
  `The parts are: ${Object.keys(parts).join(", ")}`,
);
console.log("| Measurement | Result |\n|---|---|");
for (const name of chosen) await parts[name]!();

async function peers(): Promise<void> {
  const startSerf = async (sandbox: Sandbox) => {
    const [first] = await startAgents(sandbox, names, "true");
    return [serfRun("`serf run`", first!.rpcAddress, names.length)];
  };
  for (const start of [startSerf, startSsh, startConsul]) {
    await inSandbox(async (sandbox) => {
      for (const one of await start(sandbox, names)) await time({ ...one, title: `\`true\` on 20: ${one.title}` }, 5);
    });
  }
}

/** One cluster serves all sizes, because the time to start a shell grows with the memory of this process. */
async function scale(): Promise<void> {
  const any = { address: "127.0.0.1", port: 0 };
  const cluster = new LocalCluster({
    nodes: 1000,
    rpcNodes: 1,
    bind: any,
    rpc: any,
    profile: "wan",
    tags: {},
    encryptKey: key,
  });
  try {
    await cluster.start();
    await cluster.join();
    const { config } = loadConfig({ eventHandlers: ["run:job=true"], fastFailure: false }, "bench");
    for (const { agent } of cluster.nodes) await agent.reload(config);
    for (const [count, filter] of [
      [100, ".*0"],
      [1000, ".*"],
    ] as const)
      await time(
        serfRun(
          `\`true\` on ${count} of 1000 agents in one process`,
          cluster.nodes[0]!.agent.rpcAddress,
          count,
          `-node=${filter}`,
        ),
        1,
      );
  } finally {
    await cluster.stop();
  }
}

function output(): Promise<void> {
  return inSandbox(async (sandbox) => {
    const agents = await startAgents(sandbox, names.slice(0, 2), `yes ${"x".repeat(99)} | head -n 1000000`);
    const args = [serf, "run", `-rpc-addr=${agents[0]!.rpcAddress}`, "-node=web-2", "job"];
    const command = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    const exited = once(command, "exit");
    const pids = { command: command.pid!, "local agent": agents[0]!.process.pid, target: agents[1]!.process.pid };
    const samples: number[][] = [];
    let bytes = 0;
    for await (const chunk of command.stdout) {
      if (bytes >= samples.length * 25e6) samples.push(Object.values(pids).map(residentMB));
      bytes += chunk.length;
      await sleep(chunk.length / 5000);
    }
    assert.deepEqual(await exited, [0, null]);
    assert.ok(bytes > 1e6 * (100 + "web-2 | ".length));
    for (const [index, name] of Object.keys(pids).entries())
      console.log(
        `| 100 MB read at 5 MB/s: memory of the ${name}, every 25 MB | ${samples.map((sample) => Math.round(sample[index]!)).join(", ")} MB |`,
      );
    console.log(`| suspicions meanwhile | ${agents.flatMap(({ log }) => log.match(/suspect/gi) ?? []).length} |`);
  });
}

/** The CPU of the agent itself, without that of the shells. */
function events(): Promise<void> {
  return inSandbox(async (sandbox) => {
    const count = 1_000;
    const args = ["-event-handler=user:script=true", `-data-dir=${await sandbox.folder()}`];
    const agent = await sandbox.startAgent({ kind: "ours", name: "web-1", args, profile: "lan" });
    const client = await connectSerf({ address: agent.rpcAddress });
    const costOf = async (name: string) => {
      const beforeMs = cpuMs(agent.process.pid);
      for (let sent = 0; sent < count; sent++)
        await client.userEvent(name, "v1", { coalesce: false }).then(() => sleep(10));
      return (cpuMs(agent.process.pid) - beforeMs) / count;
    };
    await costOf("script");
    const [withScript, without] = [await costOf("script"), await costOf("none")];
    client.close();
    const bare = `let left = ${count}; const next = () => left-- > 0 ? require("child_process").spawn("/bin/sh", ["-c", "true"]).on("close", next)
      : console.log((process.cpuUsage().user + process.cpuUsage().system) / 1000 / ${count}); next();`;
    const bareMs = Number(execFileSync(process.execPath, ["-e", bare]));
    console.log(
      `| CPU of the agent for an event with a script, and without | ${withScript.toFixed(1)} ms, ${without.toFixed(1)} ms |`,
    );
    console.log(`| CPU of a bare \`spawn\` in Node | ${bareMs.toFixed(1)} ms |`);
  });
}

async function startAgents(sandbox: Sandbox, nodes: readonly string[], script: string): Promise<Agent[]> {
  const agents: Agent[] = [];
  const args = [`-event-handler=run:job=${script}`];
  for (const name of nodes)
    agents.push(await sandbox.startAgent({ kind: "ours", name, key, args, profile: "lan", join: agents.slice(0, 1) }));
  await waitFor(async () => (await agents[0]!.members()).length === nodes.length, { what: "all members" });
  return agents;
}

function serfRun(title: string, address: string, count: number, ...flags: string[]): Contender {
  return {
    title,
    command: [process.execPath, serf, "run", `-rpc-addr=${address}`, ...flags, "job"],
    proof: `\n${count} ok: `,
  };
}

/** Prints the median time of the whole command. */
async function time({ title, command, env = {}, proof = "" }: Contender, rounds: number): Promise<void> {
  const times: number[] = [];
  while (times.length < rounds) {
    const startedMs = performance.now();
    const running = new RunningProcess(command[0]!, command.slice(1), { title, env });
    assert.ok((await running.exited) === 0 && running.output.includes(proof), running.describe());
    times.push(performance.now() - startedMs);
  }
  console.log(`| ${title} | ${withUnit(median(times), "ms")} |`);
}
