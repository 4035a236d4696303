/** The one place that derives the times of a drain from the operator's options. Pure. */

import { deployDrainMsDefault, drainTimeoutMsDefault } from "./runs.ts";

/** A deploy is "alone" if it replaces instances in place while no other member could take their requests. */
type DrainKind = "run" | "in place" | "alone" | "start-first";

interface GivenTimes {
  readonly drainMs?: number | undefined;
  readonly drainTimeoutMs?: number | undefined;
}

export interface DrainPlan {
  /** Whether the balancers are asked to confirm the drain. */
  readonly asks: boolean;
  /** The drain lasts at least this long. Except in a start-first deploy, 0 means that nothing is drained. */
  readonly minimumMs: number;
  /** The minimum duration if a balancer cannot confirm the drain. The default is `minimumMs`. */
  readonly unconfirmedMs?: number;
  /** How long requests in progress may take to finish, counted from when no balancer routes to the instance. */
  readonly requestsMs: number;
}

export function planDrain(kind: DrainKind, { drainMs, drainTimeoutMs }: GivenTimes): DrainPlan {
  const minimumMs = Math.ceil(drainMs ?? (kind === "in place" ? deployDrainMsDefault : 0));
  return {
    asks: drainMs === undefined ? kind !== "run" : drainMs > 0,
    minimumMs,
    ...(kind === "start-first" && { unconfirmedMs: minimumMs || deployDrainMsDefault }),
    requestsMs: Math.ceil(drainTimeoutMs ?? drainMs ?? drainTimeoutMsDefault),
  };
}
