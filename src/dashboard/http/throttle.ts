/** Enforces the limits on the request rate, on open streams, and on stalled clients. */

import type { ServerResponse } from "node:http";
import { TokenBucket } from "../../base/limits/token-bucket.ts";
import type { Limits } from "./limits.ts";
import { Problem } from "./problem.ts";

const clock = { monotonicMs: () => performance.now() };

/** Returns a function that counts a request, or throws a Problem. */
export function limitRate({ requestsAtOnceMax, requestsPerSecond }: Limits): () => void {
  const bucket = new TokenBucket(clock, requestsPerSecond, requestsAtOnceMax);
  const detail = `More than ${requestsPerSecond} requests per second. Try again in a second.`;
  return () => {
    if (!bucket.tryTake()) throw new Problem(429, detail, { "Retry-After": "1" });
  };
}

/** Returns a function that counts a stream until its signal fires, or throws a Problem. */
export function limitStreams({ streamsMax }: Limits): (ended: AbortSignal) => void {
  let open = 0;
  const detail = `${streamsMax} streams are open, which is the limit. Close one, or try again later.`;
  return (ended) => {
    ended.throwIfAborted();
    if (open >= streamsMax) throw new Problem(503, detail, { "Retry-After": "10" });
    open += 1;
    ended.addEventListener("abort", () => open--);
  };
}

/** Disconnects a client that reads nothing of its response for `stalledMs`. */
export function limitStall(response: ServerResponse, stalledMs: number): void {
  let takenMs = clock.monotonicMs();
  const taken = (): void => {
    takenMs = clock.monotonicMs();
  };
  const timer = setInterval(() => {
    if (response.writableLength === 0) taken();
    else if (clock.monotonicMs() - takenMs >= stalledMs) response.destroy();
  }, stalledMs / 4).unref();
  response.on("drain", taken).once("close", () => clearInterval(timer));
}
