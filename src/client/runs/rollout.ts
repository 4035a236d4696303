/** The order of a run: batches, pauses and the limit on failures. It has no I/O of its own. */

import type { RunStatus } from "../../rpc/runs.ts";
import type { RunOptions, RunResult } from "./types.ts";

/** Each target takes an open file of the local agent. */
const targetsAtOnceMax = 128;

export interface RolloutSteps {
  /** Never rejects. After a dry run, "skipped" means that the member would run. */
  ask(node: string, action: "run" | "dry-run"): Promise<RunResult>;
  /** Waits between two batches. */
  pause(): Promise<void>;
  /** Returns the reason to start no more, if there is one. */
  whyStop(): string | undefined;
  /** Called once for each target. */
  settle(result: RunResult): void;
}

/** Asks each node to run at most once. */
export async function rollOut(
  nodes: readonly string[],
  { batch, maxFailures = batch === undefined ? Infinity : 0, dryRun }: RunOptions,
  steps: RolloutSteps,
): Promise<void> {
  const open = new Set(nodes);
  let failures = 0;
  const settle = (result: RunResult): void => {
    open.delete(result.node);
    if (result.status !== "ok" && result.status !== "skipped") failures += 1;
    steps.settle(result);
  };
  const whyStop = (): string | undefined =>
    failures > maxFailures ? `stopped after ${failures} ${failures === 1 ? "failure" : "failures"}` : steps.whyStop();

  // A run that would stop halfway at a missing handler does not begin.
  if (dryRun || maxFailures < Infinity) {
    await forEachTarget(nodes, async (node) => {
      if (steps.whyStop() !== undefined) return;
      const result = await steps.ask(node, "dry-run");
      if (dryRun || result.status !== "skipped") settle(result);
    });
  }
  const ready = dryRun ? [] : [...open];
  const size = batchSize(batch, nodes.length);
  for (let at = 0; at < ready.length && whyStop() === undefined; at += size) {
    if (at > 0) await steps.pause();
    await forEachTarget(ready.slice(at, at + size), async (node) => {
      if (whyStop() === undefined) settle(await steps.ask(node, "run"));
    });
  }
  for (const node of open) settle(emptyResult(node, "skipped", whyStop() ?? ""));
}

/** A share is rounded down, so that no more members are out of service than the operator allowed. */
function batchSize(batch: RunOptions["batch"], count: number): number {
  return typeof batch === "string"
    ? Math.max(1, Math.floor((count * Number.parseFloat(batch)) / 100))
    : (batch ?? count);
}

/** Calls `work` for the nodes in order, for a limited number at a time. */
export async function forEachTarget(nodes: readonly string[], work: (node: string) => Promise<void>): Promise<void> {
  const queue = nodes.values();
  const worker = async (): Promise<void> => {
    for (const node of queue) await work(node);
  };
  await Promise.all(nodes.slice(0, targetsAtOnceMax).map(worker));
}

/** Returns the result of a target whose script did not start. */
export function emptyResult(node: string, status: RunStatus, reason: string): RunResult {
  return { node, status, exitCode: undefined, reason, output: "", outputCut: false, durationMs: 0 };
}
