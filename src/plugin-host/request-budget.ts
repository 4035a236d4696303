import { SerfError } from "../base/errors.ts";
import { TokenBucket } from "../base/limits/token-bucket.ts";
import type { TimerSource } from "../plugins/runtime/scheduler.ts";

/** A plugin may make `burst` requests at once after a pause, and `perSecond` requests a second in the long run. */
const burst = 500;
const perSecond = 500;
const waitingMax = 1024;

/** Limits a plugin's requests, so that the agent has time for its own work. Excess requests wait in a queue. */
export class RequestBudget {
  private readonly timers: TimerSource;
  private readonly bucket: TokenBucket;
  private readonly waiting: (() => void)[] = [];
  private cancel: (() => void) | undefined;

  constructor(timers: TimerSource) {
    this.timers = timers;
    this.bucket = new TokenBucket({ monotonicMs: () => timers.nowMs() }, perSecond, burst);
  }

  /** Calls `serve` now or as soon as the rate limit permits. Throws PLUGIN_BUSY if the queue is full. */
  admit(serve: () => void): void {
    if (this.waiting.length === 0 && this.bucket.tryTake()) {
      serve();
      return;
    }
    if (this.waiting.length >= waitingMax)
      throw new SerfError("PLUGIN_BUSY", `${waitingMax} requests are already waiting`);
    this.waiting.push(serve);
    this.serveLater();
  }

  stop(): void {
    this.cancel?.();
    this.waiting.length = 0;
  }

  private serveLater(): void {
    this.cancel ??= this.timers.after(1000 / perSecond, () => {
      this.cancel = undefined;
      while (this.waiting.length > 0 && this.bucket.tryTake()) this.waiting.shift()?.();
      if (this.waiting.length > 0) this.serveLater();
    });
  }
}
