/** Which failed requests count against a deploy. */

import type { Balancer } from "./balancers.ts";
import type { Request } from "./clients.ts";
import { drainMarginMs } from "./times.ts";

type Frontend = Pick<Balancer, "front" | "kind">;

/** One run of `serf deploy`. */
export interface Attempt {
  readonly command: string;
  readonly beganMs: number;
  readonly endedMs: number;
  readonly isOk: boolean;
  readonly output: string;
}

/** The times in which the set-up or the fault itself fails the requests of a balancer. */
export class Outages {
  private readonly all: { readonly front: string; readonly fromMs: number; toMs: number }[] = [];

  get areOpen(): boolean {
    return this.all.some(({ toMs }) => toMs === Infinity);
  }

  begin(balancers: readonly Frontend[], fromMs = Date.now()): void {
    for (const { front } of balancers) this.all.push({ front, fromMs, toMs: Infinity });
  }

  end({ front }: Frontend, atMs = Date.now()): void {
    for (const outage of this.all) if (outage.front === front) outage.toMs = Math.min(outage.toMs, atMs);
  }

  cover({ beganMs, endedMs, front }: Request): boolean {
    return this.all.some((outage) => outage.front === front && endedMs >= outage.fromMs && beganMs <= outage.toMs);
  }
}

export function lostRequests(
  requests: readonly Request[],
  balancers: readonly Frontend[],
  outages: Outages,
  attempts: readonly Attempt[],
): Request[] {
  const failed = requests.filter(
    (one) => one.problem !== undefined && !outages.cover(one) && !isCaddysReset(one, balancers),
  );
  const named = attempts.flatMap((attempt) => namedAsCut(failed, attempt));
  return failed.filter((one) => !named.includes(one));
}

/** Each reload of Caddy can reset a new connection: see docs/guides/INTEGRATIONS.md. A lost instance gives a 502 or 503. */
function isCaddysReset({ front, problem }: Request, balancers: readonly Frontend[]): boolean {
  return problem === "ECONNRESET" && balancers.some((one) => one.front === front && one.kind === "caddy");
}

/** A warning gives only a number. It can mean only requests and connections that have outlasted a drain. */
function namedAsCut(failed: readonly Request[], { beganMs, endedMs, output }: Attempt): Request[] {
  const warnings = new Set(output.match(/\bcut \d+ [^,\n]*/g));
  const count = [...warnings].reduce((sum, warning) => sum + Number(warning.split(" ")[1]), 0);
  const wasOpen = (one: Request) =>
    one.kind === "idle connection" || (one.beganMs < endedMs && one.endedMs - one.beganMs >= drainMarginMs);
  return failed.filter((one) => one.endedMs > beganMs && wasOpen(one)).slice(0, count);
}
