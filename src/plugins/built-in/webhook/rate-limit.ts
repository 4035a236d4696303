import { setNewest } from "../../../base/limits/oldest.ts";
import { TokenBucket } from "../../../base/limits/token-bucket.ts";

/** The number of addresses to remember. Beyond this limit, the least recently seen address is forgotten. */
const addressesMax = 4096;

/** Limits the requests per second and address. After a pause, a burst of twice `perSecond` is allowed. */
export class RateLimit {
  private readonly perSecond: number;
  private readonly nowMs: () => number;
  /** The address that was silent longest comes first. */
  private readonly buckets = new Map<string, TokenBucket>();

  constructor(perSecond: number, nowMs: () => number) {
    this.perSecond = perSecond;
    this.nowMs = nowMs;
  }

  /** Counts a request and returns whether it is allowed. */
  admits(address: string): boolean {
    const { buckets, nowMs, perSecond } = this;
    const bucket = buckets.get(address) ?? new TokenBucket({ monotonicMs: nowMs }, perSecond, 2 * perSecond);
    setNewest(buckets, address, bucket, addressesMax);
    return bucket.tryTake();
  }
}
