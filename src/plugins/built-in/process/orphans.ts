/**
 * Ends the processes that a killed agent has left running. They would keep their ports, so the old version would pass
 * the checks of each later deploy. This works only on Linux. On other systems, a recorded process cannot be
 * distinguished from a later one that reuses its id, so nothing is recorded.
 */

import * as v from "valibot";
import { readPluginState, savePluginState } from "../../files/plugin-state.ts";
import type { PluginContext } from "../../plugin.ts";
import { bootIdentity, endSession, findProcess, isRunning, listProcesses } from "../../system.ts";
import type { ProcessOptions } from "./options.ts";

type Context = Pick<PluginContext<ProcessOptions>, "dataDirectory" | "logger" | "options" | "signal">;

const stateFileName = "processes.json";
const identity = { pid: v.number(), started: v.string() };
const stateSchema = v.object({
  boot: v.string(),
  agent: v.object(identity),
  processes: v.array(v.object({ name: v.string(), session: v.number(), ...identity })),
});

/** Saves the programs' processes for `endOrphans`, including workers, which can outlive a master. Never rejects. */
export async function recordProcesses(
  context: Context,
  programs: readonly { readonly name: string; readonly pid: number | undefined }[],
): Promise<void> {
  const agent = findProcess(process.pid);
  if (agent === undefined) return;
  const all = listProcesses();
  const processes = programs.flatMap(({ name, pid }) =>
    all.filter(({ session }) => session === pid).map((facts) => ({ name, ...facts })),
  );
  await savePluginState(context, stateFileName, { boot: bootIdentity(), agent, processes });
}

/** Stops the recorded processes in reverse order, as their agent would have. `stopMsMax` is the total time limit. */
export async function endOrphans(context: Context, stopMsMax: number): Promise<void> {
  const saved = await readPluginState(context, stateFileName, stateSchema);
  // Do nothing after a reboot, or if the recorded agent still runs: several agents can share a plugin directory.
  if (saved?.boot !== bootIdentity() || isRunning(saved.agent)) return;
  const untilMs = performance.now() + stopMsMax;
  for (const orphan of saved.processes.toReversed()) {
    const { name, pid, session } = orphan;
    // Session ids are reused. So end a session only if a recorded process still runs in it.
    if (!isRunning(orphan) || findProcess(pid)?.session !== session) continue;
    context.logger.warn(`${name}: stopping process ${pid}, which a killed agent has left`);
    const options = context.options.programs.find((program) => program.name === name);
    const graceMs = Math.min(options?.stopTimeoutMs ?? stopMsMax, untilMs - performance.now());
    const hasEnded = await endSession(session, graceMs, context.signal, options?.stopSignal);
    if (!hasEnded)
      throw new Error(`${name}: cannot stop process ${pid}, which a killed agent has left. End it as root`);
  }
}
