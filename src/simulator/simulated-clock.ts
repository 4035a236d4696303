import { assert } from "../base/errors.ts";
import type { Clock } from "../base/host.ts";
import type { Schedule } from "./schedule.ts";

/** Every simulation starts at 2020-01-01 00:00 UTC. */
const startWallMs = 1_577_836_800_000;

/** The clock of one machine. It can run too fast or too slow, and its time of day can jump. */
export class SimulatedClock implements Clock {
  /** True once the clock has run too fast or too slow. */
  hasDrifted = false;
  private readonly schedule: Schedule;
  private rate = 1;
  /** The true time and the time of this clock when the rate was last set. */
  private sinceMs = 0;
  private shownMs = 0;
  private wallOffsetMs = startWallMs;
  private fastest = 1;
  private driftedBeforeMs = 0;

  constructor(schedule: Schedule) {
    this.schedule = schedule;
  }

  monotonicMs(): number {
    const { nowMs } = this.schedule;
    return this.rate === 1 && this.shownMs === this.sinceMs ? nowMs : this.shownMs + (nowMs - this.sinceMs) * this.rate;
  }

  /** The highest rate that the clock has had, at least 1. */
  get fastestRate(): number {
    return this.fastest;
  }

  get isDrifting(): boolean {
    return this.rate !== 1;
  }

  /** The total drift so far: the time that the clock has gained plus the time that it has lost. */
  get driftedMs(): number {
    return this.driftedBeforeMs + (this.schedule.nowMs - this.sinceMs) * Math.abs(this.rate - 1);
  }

  wallMs(): number {
    return this.wallOffsetMs + this.monotonicMs();
  }

  /** Sets the rate: the milliseconds that the clock counts in one true millisecond. Running timers are not changed. */
  drift(rate: number): void {
    assert(rate > 0, `a clock runs at the rate ${rate}`);
    this.driftedBeforeMs = this.driftedMs;
    this.shownMs = this.monotonicMs();
    this.sinceMs = this.schedule.nowMs;
    this.rate = rate;
    this.hasDrifted ||= rate !== 1;
    this.fastest = Math.max(this.fastest, rate);
  }

  /** Changes the time of day, like an operator. */
  jump(ms: number): void {
    this.wallOffsetMs += ms;
  }

  /** Returns the true time in which this clock advances by `ms`. */
  trueMs(ms: number): number {
    return this.rate === 1 ? ms : ms / this.rate;
  }
}
