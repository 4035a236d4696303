/** Exponential back-off: `minMs` before the first retry, then twice as long each time, up to `maxMs`. */
export function backoffMs(earlierRetries: number, minMs: number, maxMs: number): number {
  // The exponent is capped at 64. Otherwise the power can reach Infinity, and a `minMs` of 0 times Infinity is NaN.
  return Math.min(minMs * 2 ** Math.min(earlierRetries, 64), maxMs);
}

/** An exponential back-off that counts the retries itself. */
export class Backoff {
  private readonly minMs: number;
  private readonly maxMs: number;
  private retries = 0;

  constructor(minMs: number, maxMs: number) {
    this.minMs = minMs;
    this.maxMs = maxMs;
  }

  /** Returns the delay before the next retry, and counts that retry. */
  nextMs(): number {
    return backoffMs(this.retries++, this.minMs, this.maxMs);
  }

  /** Starts again from the shortest delay. */
  reset(): void {
    this.retries = 0;
  }
}
