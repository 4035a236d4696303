import type { Clock } from "../../base/host.ts";
import { setNewest } from "../../base/limits/oldest.ts";

/** The oldest key is dropped above this number. It needs 100 KB. */
const keysMax = 1_024;

/** Strings that were noted within the last `forMs` milliseconds. */
export class RecentKeys {
  private readonly clock: Clock;
  private readonly forMs: number;
  private readonly notedMs = new Map<string, number>();

  constructor(clock: Clock, forMs: number) {
    this.clock = clock;
    this.forMs = forMs;
  }

  record(key: string): void {
    setNewest(this.notedMs, key, this.clock.monotonicMs(), keysMax);
  }

  has(key: string): boolean {
    return this.clock.monotonicMs() - (this.notedMs.get(key) ?? Number.NEGATIVE_INFINITY) < this.forMs;
  }
}
