/** The order of a run: batches, pauses and the limit on failures. It has no I/O of its own. */

import { plural } from "../../base/plural.ts";
import type { RunStatus } from "../../rpc/runs.ts";
import { type DrainSteps, drainBatch } from "./drain.ts";
import { forEachTarget } from "./for-each-target.ts";
import type { HealthGate } from "./health-gate.ts";
import type { RunOptions, RunResult } from "./types.ts";

/** A run gives up if health makes it take back this many drains in a row. */
const drainsMax = 3;

export interface RolloutSteps {
  /** Never rejects. After a dry run, "skipped" means that the member would run. */
  ask(node: string, action: "run" | "dry-run"): Promise<RunResult>;
  /** Waits between two batches. */
  pause(): Promise<void>;
  /** Returns the reason to start no more, if there is one. */
  whyStop(): string | undefined;
  /** Called once for each target. */
  settle(result: RunResult): void;
  /** Signs for the targets that would run. They are then asked again. If it rejects, so does the rollout. */
  readonly sign?: ((nodes: readonly string[]) => Promise<void>) | undefined;
  /** Takes the place of `pause`, and chooses the batches. */
  readonly gate?: Pick<HealthGate, "choose" | "conclude" | "pause" | "review"> | undefined;
  readonly drain?: DrainSteps | undefined;
  /** The number of targets that were ok, and have failed since. */
  fallenCount?(): number;
  /** The target that goes last, and alone. */
  readonly last?: string | undefined;
}

/** Asks each node to run at most once. Resolves to a problem of the whole run, or to an empty string. */
export async function rollOut(nodes: readonly string[], options: RunOptions, steps: RolloutSteps): Promise<string> {
  const { batch, maxFailures = batch === undefined ? Infinity : 0, dryRun, pauseMs = 0 } = options;
  const { gate, last } = steps;
  const open = new Set(nodes);
  let failures = 0;
  let blocked: string | undefined;
  const settle = (result: RunResult): void => {
    open.delete(result.node);
    if (result.status !== "ok" && result.status !== "skipped") failures += 1;
    steps.settle(result);
  };
  const whyFailed = (): string | undefined => {
    const count = failures + (steps.fallenCount?.() ?? 0);
    return count > maxFailures ? `stopped after ${plural(count, "failure")}` : undefined;
  };
  const whyStop = (): string | undefined => whyFailed() ?? steps.whyStop() ?? blocked;
  const isStopped = (): boolean => whyStop() !== undefined;
  const askAll = (): Promise<void> =>
    forEachTarget([...open], async (node) => {
      if (steps.whyStop() !== undefined) return;
      const result = await steps.ask(node, "dry-run");
      if (dryRun || result.status !== "skipped") settle(result);
    });

  // An order for no target starts nothing, but each can tell whether it trusts the key.
  if (dryRun && open.size > 0) await steps.sign?.([]);
  // A run that would stop halfway at a missing handler, or at a target that cannot obey its options, does not begin.
  if (dryRun || maxFailures < Infinity || batch !== undefined || options.waitRestart || steps.sign) await askAll();
  if (steps.sign !== undefined && !dryRun && open.size > 0 && !isStopped()) {
    await steps.sign([...open]);
    await askAll();
  }
  const size = batchSize(batch, nodes.length);
  /** Resolves to the batch, or to the reason why the run stops. */
  const prepare = async (): Promise<readonly string[] | string> => {
    for (let drains = 1; ; drains++) {
      const pending = [...open].filter((node) => node !== last || open.size === 1);
      const chosen = (await gate?.choose(pending, size, isStopped)) ?? pending.slice(0, size);
      if (typeof chosen === "string" || steps.drain === undefined || isStopped()) return chosen;
      const drained = await drainBatch(
        chosen,
        steps.drain,
        settle,
        async () => (await gate?.review(size)) ?? whyStop(),
      );
      if (typeof drained !== "string") return drained;
      if (isStopped() || open.size === 0 || drains === drainsMax) return `stopped after ${drains} drains: ${drained}`;
    }
  };
  for (let isFirst = true; !dryRun && open.size > 0 && !isStopped(); isFirst = false) {
    if (!isFirst) await (gate?.pause(pauseMs, isStopped) ?? steps.pause());
    const next = await prepare();
    if (typeof next === "string") blocked = next;
    else
      await forEachTarget(next, async (node) => {
        if (!isStopped()) settle(await steps.ask(node, "run"));
      });
  }
  const isOver = () =>
    open.size > 0 || whyFailed() !== undefined || Boolean(options.stopSignal?.aborted || options.signal?.aborted);
  const problem = await gate?.conclude(isOver);
  for (const node of open) settle(emptyResult(node, "skipped", whyStop() ?? ""));
  return problem ?? "";
}

/** A share is rounded down, so that no more members are out of service than the operator allowed. */
function batchSize(batch: RunOptions["batch"], count: number): number {
  return typeof batch === "string"
    ? Math.max(1, Math.floor((count * Number.parseFloat(batch)) / 100))
    : (batch ?? count);
}

/** Returns the result of a target whose script did not start. */
export function emptyResult(node: string, status: RunStatus, reason: string): RunResult {
  return { node, status, exitCode: undefined, reason, output: "", outputCut: false, durationMs: 0 };
}
