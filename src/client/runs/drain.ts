/** Drains a batch. The scripts start only afterwards, so the caller can still take the drain back. */

import { forEachTarget } from "./for-each-target.ts";
import type { RunResult } from "./types.ts";

const lookEveryMs = 200;
/** A restart of its agent begins a target's drain anew. After this many waits, the target refuses the run. */
const waitsMax = 3;

export interface DrainSteps {
  /** Resolves to the time that the drain still needs, or to the result of a target that cannot drain. */
  begin(node: string): Promise<number | RunResult>;
  undo(node: string): Promise<unknown>;
  nowMs(): number;
  sleep(ms: number): Promise<unknown>;
}

/** Resolves to the drained targets, or to the reason of `whyNot` after it has put them back. */
export async function drainBatch(
  batch: readonly string[],
  steps: DrainSteps,
  settle: (result: RunResult) => void,
  whyNot: () => Promise<string | undefined>,
): Promise<readonly string[] | string> {
  const drained = new Set(batch);
  for (let waits = 0; ; waits++) {
    let endMs = 0;
    await forEachTarget([...drained], async (node) => {
      const left = await steps.begin(node);
      if (typeof left === "number") endMs = Math.max(endMs, left > 0 ? steps.nowMs() + left : 0);
      else if (drained.delete(node)) settle(left);
    });
    let reason = await whyNot();
    if (reason === undefined && (endMs === 0 || waits === waitsMax)) return [...drained];
    while (reason === undefined && steps.nowMs() < endMs) {
      await steps.sleep(Math.min(lookEveryMs, endMs - steps.nowMs()));
      reason = await whyNot();
    }
    if (reason === undefined) continue;
    await forEachTarget([...drained], async (node) => void (await steps.undo(node)));
    return reason;
  }
}
