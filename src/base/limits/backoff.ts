/** Exponential back-off: `minMs` before the first retry, then twice as long each time, up to `maxMs`. */
export function backoffMs(earlierRetries: number, minMs: number, maxMs: number): number {
  // Without this bound the power becomes infinite, and zero times that is NaN.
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

  /** The delay before the next retry. */
  nextMs(): number {
    return backoffMs(this.retries++, this.minMs, this.maxMs);
  }

  /** Starts again from the shortest delay. */
  reset(): void {
    this.retries = 0;
  }
}
