import type { Clock } from "../../base/host.ts";
import { setNewest } from "../../base/limits/oldest.ts";

/** Above this number of keys, which take about 100 KB, the oldest key is dropped. */
const keysMax = 1_024;

/** The set of strings that were recorded within the last `forMs` milliseconds. */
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
