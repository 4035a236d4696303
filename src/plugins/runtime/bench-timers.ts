import type { TimerSource } from "./scheduler.ts";

interface VirtualTimer {
  readonly dueMs: number;
  readonly fire: () => void;
}

/** Virtual time. It only passes when a test advances it. */
export class BenchTimers implements TimerSource {
  private readonly timers = new Set<VirtualTimer>();
  private timeMs = 0;

  nowMs(): number {
    return this.timeMs;
  }

  after(delayMs: number, fire: () => void): () => void {
    const timer = { dueMs: this.timeMs + Math.max(0, delayMs), fire };
    this.timers.add(timer);
    return () => {
      this.timers.delete(timer);
    };
  }

  /**
   * Fires the next timer that is due by `untilMs`, and sets the clock to the timer's due time. If no timer is due, sets
   * the clock to `untilMs` and returns false.
   */
  fireNext(untilMs: number): boolean {
    let next: VirtualTimer | undefined;
    for (const timer of this.timers) if (next === undefined || timer.dueMs < next.dueMs) next = timer;
    if (next === undefined || next.dueMs > untilMs) {
      this.timeMs = Math.max(this.timeMs, untilMs);
      return false;
    }
    this.timers.delete(next);
    this.timeMs = next.dueMs;
    next.fire();
    return true;
  }
}
