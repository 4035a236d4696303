/** The time limits of a case. They leave room for a busy machine, because waiting costs little. */

import { type Case, hasDrain, isInPlace } from "./cases.ts";

/** A drain may last this much longer than the longest request. */
export const drainMarginMs = 5_000;

/** An nginx service reads a whole upload before it connects, so only its old worker shows that a request will come. */
export function longUploadMs({ balancer }: Case): number {
  return balancer === "nginx-service" ? 16_000 : 3_000;
}

export function timeFlags(drawn: Case): string[] {
  return ["-health-timeout=15s", `-drain-timeout=${longUploadMs(drawn) + drainMarginMs}ms`, ...drainFlag(drawn)];
}

function drainFlag(drawn: Case): string[] {
  if (!hasDrain(drawn)) return [];
  // Only this time covers Caddy's reload and requests. A version that dies must be noticed within it.
  if (drawn.balancer === "caddy" || drawn.fault === "dies-later") return ["-drain=10s"];
  // Slow requests outlast this, so they depend on the balancers' answers.
  return isInPlace(drawn) ? ["-drain=1s"] : [];
}
