import { setTimeout } from "node:timers/promises";

/** Resolves to true after the time, or to false as soon as the signal fires. */
export function sleepUnlessAborted(ms: number, signal: AbortSignal): Promise<boolean> {
  return setTimeout(ms, true, { signal }).catch(() => false);
}
