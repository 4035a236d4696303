import type { Random } from "../base/host.ts";

/**
 * The time that a packet takes in one direction, in milliseconds. It is fixed or drawn for each packet.
 * - "lognormal" resembles measured networks. Most packets are near the median and a few are very late. With a `sigma`
 *   of 0.5, 1 in 100 takes 3.2 times the median.
 * - "table" draws one of the given times, to replay a measurement.
 */
export type Latency =
  | number
  | { readonly kind: "uniform"; readonly minMs: number; readonly maxMs: number }
  | { readonly kind: "normal"; readonly meanMs: number; readonly deviationMs: number }
  | { readonly kind: "lognormal"; readonly medianMs: number; readonly sigma: number }
  | { readonly kind: "table"; readonly ms: readonly number[] };

/** Returns a latency, which is never negative. A fixed latency uses no random number. */
export function drawLatencyMs(latency: Latency, random: Random): number {
  if (typeof latency === "number") return latency;
  switch (latency.kind) {
    case "uniform":
      return latency.minMs + random.fraction() * (latency.maxMs - latency.minMs);
    case "normal":
      return Math.max(0, latency.meanMs + latency.deviationMs * drawNormal(random));
    case "lognormal":
      return latency.medianMs * Math.exp(latency.sigma * drawNormal(random));
    case "table":
      return latency.ms[random.below(latency.ms.length)]!;
  }
}

/** Returns a time that hardly one packet in 1,000 exceeds. */
export function slowestMs(latency: Latency): number {
  if (typeof latency === "number") return latency;
  switch (latency.kind) {
    case "uniform":
      return latency.maxMs;
    case "normal":
      return latency.meanMs + 3 * latency.deviationMs;
    case "lognormal":
      return latency.medianMs * Math.exp(3 * latency.sigma);
    case "table":
      return latency.ms.reduce((a, b) => Math.max(a, b));
  }
}

/** Returns the reason if a latency is invalid. */
export function latencyProblem(latency: Latency): string | undefined {
  if (typeof latency === "number") return isTime(latency) ? undefined : `is ${latency} ms`;
  if (latency.kind === "table")
    return latency.ms.length > 0 && latency.ms.every(isTime) ? undefined : "has an empty table or a wrong time";
  const { kind, ...numbers } = latency;
  if (!Object.values(numbers).every(isTime)) return `has a number that is not 0 or more: ${JSON.stringify(latency)}`;
  if (kind === "uniform" && latency.minMs > latency.maxMs) return "has a least time above the greatest";
  return undefined;
}

/** The Box-Muller method. It uses only one of the two results, so that a value never depends on an earlier call. */
function drawNormal(random: Random): number {
  const radius = Math.sqrt(-2 * Math.log(1 - random.fraction()));
  return radius * Math.cos(2 * Math.PI * random.fraction());
}

function isTime(ms: number): boolean {
  return Number.isFinite(ms) && ms >= 0;
}
