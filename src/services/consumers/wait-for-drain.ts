/** Waits until the consumers send no more requests to drained endpoints. It has no I/O or clock of its own. */

import type { DrainStatus } from "./consumers.ts";
import type { ConsumerNote } from "./pools.ts";

/** The time that a balancer gets to stop routing. */
export const routingMsMax = 30_000;
/** A consumer that begins to hold the drain up late still gets this time, so that one lost answer stops no deploy. */
const lateRoutingMsMax = 6_000;
/** The wait for an old worker if the plan has no time for requests. Another site's WebSocket can keep it for hours. */
const doubtMsMax = 10_000;
const askEveryMs = 50;

export interface DrainTimes {
  /** The drain lasts at least this long. */
  readonly minimumMs: number;
  /** A longer minimum, which applies if a consumer cannot confirm. */
  readonly unconfirmedMs?: number | undefined;
  /** The time for requests under way, from when the routing has stopped. Undefined if they do not count. */
  readonly requestsMs: number | undefined;
}

export interface DrainWaitDeps {
  /** Asks the consumers once. */
  judge(): Promise<DrainStatus>;
  nowMs(): number;
  /** Resolves to false if the wait is given up. */
  sleep(ms: number): Promise<boolean>;
  /** Called after each round that holds the drain up. `isOverdue`: only these consumers keep it from ending. */
  waitsFor(consumers: readonly ConsumerNote[], isOverdue: boolean): void;
}

export type DrainOutcome =
  /** No consumer that can know routes to the endpoints. The drain is confirmed if `unconfirmed` is empty. */
  | {
      readonly kind: "over";
      readonly cutRequests: number;
      readonly unconfirmed: readonly ConsumerNote[];
      readonly last: DrainStatus;
    }
  | { readonly kind: "stuck"; readonly routing: readonly ConsumerNote[] }
  | { readonly kind: "given up" };

/**
 * Asks the consumers in rounds. Only a round that begins after the minimum time can end the drain, because a consumer can
 * restart with an old pool.
 */
export async function waitForDrain(
  plan: DrainTimes,
  { judge, nowMs, sleep, waitsFor }: DrainWaitDeps,
): Promise<DrainOutcome> {
  const beganMs = nowMs();
  /** When the routing first stopped. A consumer that routes again does not renew the time for requests. */
  let stoppedMs: number | undefined;
  /** Since when a consumer has routed in every round. */
  let routesSinceMs: number | undefined;
  for (;;) {
    const askedMs = nowMs();
    const status = await judge();
    const { doubtful, requests, routing, unconfirmed } = status;
    const minimumEndMs = beganMs + ((unconfirmed.length > 0 && plan.unconfirmedMs) || plan.minimumMs);
    const isPastMinimum = askedMs >= minimumEndMs;
    let pauseMs = askEveryMs;
    if (routing.length > 0) {
      routesSinceMs ??= askedMs;
      const isStuck = askedMs >= Math.max(beganMs + routingMsMax, routesSinceMs + lateRoutingMsMax);
      if (isStuck) return { kind: "stuck", routing };
      waitsFor(routing, isPastMinimum);
    } else {
      routesSinceMs = undefined;
      stoppedMs ??= askedMs;
      const awaited = stillAwaited(status, plan, askedMs - beganMs, askedMs - stoppedMs);
      if (!isPastMinimum) pauseMs = Math.max(0, minimumEndMs - nowMs());
      else if (awaited.length > 0) waitsFor(awaited, true);
      else return { kind: "over", cutRequests: requests, unconfirmed: [...unconfirmed, ...doubtful], last: status };
    }
    if (!(await sleep(pauseMs))) return { kind: "given up" };
  }
}

/** Returns the consumers that route no more, but may still use the endpoints within their time. */
function stillAwaited(
  { busy, doubtful }: DrainStatus,
  { requestsMs }: DrainTimes,
  lastedMs: number,
  unroutedMs: number,
) {
  if (requestsMs === undefined) return lastedMs < doubtMsMax ? doubtful : [];
  return unroutedMs < requestsMs ? [...busy, ...doubtful] : [];
}
