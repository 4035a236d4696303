/**
 * Detects from the processes of nginx whether it has reloaded. It starts new workers only if it accepts a
 * configuration.
 */

import { readdir, readFile } from "node:fs/promises";
import { commandOf, until } from "../balancer/child-program.ts";
import { NotApplied } from "../balancer/program.ts";

const reloadMsMax = 15_000;
/** If the processes are not visible, a reload counts as successful after this time without an error. */
const silenceMs = 1_000;
/** Twice the time for which nginx tries to open a port. */
const bindMsMax = 5_000;

/** Returns the error messages in nginx's output. */
export function explain(lines: readonly string[]): string {
  const emergencies = lines.filter((line) => line.includes("[emerg]"));
  return [...new Set(emergencies.map((line) => line.replace(/^.*\[emerg\] ([\d#]+: )?/, "")))].join("; ");
}

/** Returns the visible master processes of nginx. */
export async function findMasters(): Promise<readonly number[]> {
  const pids = (await readdir("/proc").catch(() => [])).map(Number).filter((pid) => pid > 0);
  const commands = await Promise.all(pids.map(commandOf));
  return pids.filter((_, index) => commands[index]?.startsWith("nginx: master process"));
}

/** Returns the children of master processes, or undefined if the system does not list them. */
export async function workersOf(masters: readonly number[]): Promise<ReadonlySet<number> | undefined> {
  const lists = masters.map((pid) => readFile(`/proc/${pid}/task/${pid}/children`, "utf8").catch(() => undefined));
  const found = (await Promise.all(lists)).filter((list) => list !== undefined);
  return found.length === 0 ? undefined : new Set(found.join(" ").split(" ").map(Number).filter(Boolean));
}

/** Resolves when there are new workers. Rejects if nginx keeps its old configuration. */
export async function confirmReload(
  workers: () => Promise<ReadonlySet<number> | undefined>,
  before: ReadonlySet<number> | undefined,
  complaint: () => Promise<string>,
): Promise<void> {
  const silentUntilMs = performance.now() + silenceMs;
  const boundByMs = performance.now() + bindMsMax;
  await until(
    async () => {
      const words = await complaint();
      // nginx tries several times to open a port that is in use.
      const isTrying = words.includes("bind() to ") && !words.includes("still could not bind()");
      if (words !== "" && !isTrying) throw new NotApplied(`nginx goes on with its old configuration: ${words}`);
      // Meanwhile, a new worker can belong to another nginx.
      if (isTrying && performance.now() < boundByMs) return undefined;
      const now = await workers();
      if (now === undefined) return performance.now() > silentUntilMs || undefined;
      return [...now].some((pid) => !before?.has(pid)) || undefined;
    },
    reloadMsMax,
    () => new NotApplied("nginx was told to reload, but goes on with its old configuration: its error log says why"),
  );
}
