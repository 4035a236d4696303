import type { Random, Timer, Timers } from "../host.ts";

export interface TickerOptions {
  readonly timers: Timers;
  readonly random: Random;
  /** Called before every wait, because the interval can grow with the cluster. At 0 the ticker never ticks. */
  intervalMs(): number;
  handleTick(): void;
}

/**
 * Calls `handleTick` at a regular interval. The first wait is a random part of the interval, so that nodes started
 * together do not send at the same moment.
 */
export class Ticker {
  private readonly options: TickerOptions;
  private timer: Timer | undefined;

  constructor(options: TickerOptions) {
    this.options = options;
  }

  start(): void {
    const intervalMs = this.options.intervalMs();
    if (intervalMs > 0 && this.timer === undefined) this.wait(this.options.random.fraction() * intervalMs);
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  private wait(delayMs: number): void {
    this.timer = this.options.timers.after(delayMs, () => {
      // Start the next wait before the work, so that the duration of the work does not extend the interval.
      this.wait(this.options.intervalMs());
      this.options.handleTick();
    });
  }
}
