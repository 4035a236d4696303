/**
 * `npm run bench -- containers [--agents 100]`: the container images beside each other, and many agents in
 * containers on one machine. It builds the images, and needs what `examples/shared/containers.ts` needs.
 */

import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type ContainerEngine, openEngine } from "../examples/shared/containers.ts";
import { median } from "../test/support/measuring/median.ts";
import { sleep, waitFor } from "../test/support/wait-for.ts";
import { describeRun } from "./cluster/report.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
const startsPerImage = 5;
const images = { "Node.js": [], standalone: ["--target", "standalone"] };

const { values } = parseArgs({ options: { agents: { type: "string", default: "100" } } });
const engine = await openEngine();
if (engine === undefined) throw new Error("There is no container engine, and none can be started here.");
try {
  const rows = ["| Image | Size | First answer of `serf members` | Memory |", "|---|---|---|---|"];
  for (const [title, options] of Object.entries(images)) rows.push(await compareImage(engine, title, options));
  const text = [
    `\`npm run bench -- containers\`, ${engine.title}, ${describeRun()}:`,
    rows.join("\n"),
    await measureMany(engine, Number(values.agents)),
  ].join("\n\n");
  console.log(text);
} finally {
  await engine.close();
}

async function compareImage(engine: ContainerEngine, title: string, options: readonly string[]): Promise<string> {
  const tag = imageOf(title);
  await engine.docker("build", "-q", "-t", tag, ...options, root);
  const bytes = Number(await engine.docker("image", "inspect", "--format", "{{.Size}}", tag));
  const times: number[] = [];
  let memory = "";
  for (let start = 0; start < startsPerImage; start++) {
    const beganMs = performance.now();
    await engine.docker("run", "-d", "--no-healthcheck", "--name", "one", "-h", "one", tag);
    await waitFor(() => answers(engine, "one"), { what: "the first answer", intervalMs: 10 });
    times.push(performance.now() - beganMs);
    await sleep(2_000);
    memory = `${measureMemory().toFixed(0)} MB`;
    await engine.docker("rm", "-f", "one");
  }
  return `| ${title} | ${(bytes / 1e6).toFixed(0)} MB | ${(median(times) / 1000).toFixed(2)} s | ${memory} |`;
}

async function measureMany(engine: ContainerEngine, count: number): Promise<string> {
  await engine.docker("network", "create", "serf");
  const beganMs = performance.now();
  const names = Array.from({ length: count }, (_, index) => `n${index + 1}`);
  for (const name of names) {
    const options = ["--no-healthcheck", "--name", name, "-h", name, "--network", "serf", "-e", "SERF_RETRY_JOIN=n1"];
    await engine.docker("run", "-d", ...options, imageOf("Node.js"));
  }
  const startedMs = performance.now();
  for (const name of names) {
    const isComplete = async () => (await countAlive(engine, name)) >= count;
    await waitFor(isComplete, { what: `the member list of ${name}`, deadlineMs: 600_000, intervalMs: 500 });
  }
  const completeMs = performance.now();
  const megabytes = measureMemory();
  const seconds = (ms: number) => `${(ms / 1000).toFixed(0)} s`;
  return [
    `${count} agents in containers on one machine start in ${seconds(startedMs - beganMs)}. At most`,
    `${seconds(completeMs - startedMs)} later, all have a complete member list. Each uses ${megabytes.toFixed(0)} MB, with its share of the memory`,
    "that they have in common.",
  ].join("\n");
}

function imageOf(title: string): string {
  return `serf-ts-bench:${title.toLowerCase().replace(/\W/g, "")}`;
}

async function answers(engine: ContainerEngine, name: string): Promise<boolean> {
  return (await countAlive(engine, name)) > 0;
}

/** The number of live members in the list of an agent. 0 while it does not answer. */
async function countAlive(engine: ContainerEngine, name: string): Promise<number> {
  const list = await engine.docker("exec", name, "serf", "members", "-status=alive").catch(() => "");
  return list === "" ? 0 : list.split("\n").length;
}

/** The mean memory of all agents in containers in megabytes, where each page counts in parts for the processes that share it. */
function measureMemory(): number {
  let processes = 0;
  let kilobytes = 0;
  for (const id of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      const command = readFileSync(`/proc/${id}/cmdline`, "utf8");
      if (!/^(\S*\/)?(node|serf)[ \0]/.test(command) || !command.includes("-config-dir=/etc/serf")) continue;
      kilobytes += Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${id}/smaps_rollup`, "utf8"))?.[1] ?? 0);
      processes += 1;
    } catch {
      // The process has ended.
    }
  }
  if (processes === 0) throw new Error("Found no agent in a container.");
  return kilobytes / 1000 / processes;
}
