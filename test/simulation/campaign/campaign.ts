/** Many seeds, on as many threads as asked for. */

import { runPool } from "../../support/measuring/worker-pool.ts";
import type { CampaignRecord } from "./record.ts";
import type { SeedResult, SeedTask } from "./seed-run.ts";

/** So often a seed is run twice, to see that both go the same way. */
const twiceEvery = 16;

export interface CampaignOptions {
  /** Where results are added; seeds that are done already are not run again. */
  readonly record: CampaignRecord;
  /** Seeds up to and including this one. */
  readonly lastSeed: number;
  readonly workers: number;
  /** Begins no seed after this time. */
  readonly limitMs?: number;
  /** Ends all threads at once. Seeds that were under way are not in the record. */
  readonly signal?: AbortSignal;
  /** Called after each seed, once it is in the record. */
  done(result: SeedResult): void;
}

/** Resolves when all seeds are done, or those that were under way when the time was up, or at the signal. */
export async function runCampaign(options: CampaignOptions): Promise<void> {
  const { record, lastSeed, workers, limitMs = Number.POSITIVE_INFINITY, signal, done } = options;
  const beganMs = performance.now();
  let next = record.nextSeed;
  const take = (): SeedTask | undefined => {
    while (record.isDone(next)) next++;
    const isOver = next > lastSeed || signal?.aborted === true || performance.now() - beganMs >= limitMs;
    if (isOver) return undefined;
    const seed = next++;
    return { seed, ticks: record.ticks, twice: seed % twiceEvery === 0 };
  };
  const count = (result: SeedResult) => {
    record.add(result);
    done(result);
  };
  await runPool({ program: new URL("worker.ts", import.meta.url), workers, take, done: count, signal });
}

/** What to say of a seed that failed: what is wrong, and how to see it again. */
export function describeFailure({ seed, violations, smallest }: SeedResult, ticks: number): string {
  const lines = violations.map(
    ({ checker, atMs, node, problem }) =>
      `  ${checker}${node === undefined ? "" : ` at ${node}`}, ${Math.round(atMs)} ms: ${problem}`,
  );
  const steps = smallest?.steps.map((step) => `    ${JSON.stringify(step)}`) ?? [];
  return [
    `seed ${seed} failed:`,
    ...lines,
    `  replay: npm run simulate -- --seed ${seed} --ticks ${ticks}`,
    "  the same with fewer steps:",
    ...steps,
  ].join("\n");
}
