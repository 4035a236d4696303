import type { Clock, Timer, Timers } from "../../base/host.ts";
import { confirmedTimeoutMs } from "../scaling.ts";

export interface SuspicionOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  /** The first node that suspected the member. */
  readonly from: string;
  /** After this number of confirmations, the suspicion lasts `minMs`: see `confirmationsWanted`. */
  readonly wanted: number;
  readonly minMs: number;
  readonly maxMs: number;
  /**
   * While this is true, confirmations do not shorten the suspicion. In an overload they prove little, because all nodes
   * suspect a member that is only short of CPU time.
   */
  isOverload?(): boolean;
  /** The member did not refute in time. */
  expired(confirmations: number): void;
}

/** A node that suspects a member, and when this node learnt of that suspicion. */
export interface Accuser {
  readonly name: string;
  readonly sinceMs: number;
}

/**
 * The timeout within which a suspected member must refute (Lifeguard's dynamic suspicion timeout). The timeout starts
 * at its maximum, because this node may be at fault. Each other node that also suspects the member shortens it.
 */
export class Suspicion {
  readonly startedMs: number;
  private readonly options: SuspicionOptions;
  /** When this node heard of each accuser. The first accuser began the suspicion, and is not a confirmation. */
  private readonly accusersByName = new Map<string, number>();
  private timer: Timer;
  private running = true;

  constructor(options: SuspicionOptions) {
    this.options = options;
    this.startedMs = options.clock.monotonicMs();
    this.accusersByName.set(options.from, this.startedMs);
    this.timer = this.startTimer(options.wanted < 1 ? options.minMs : options.maxMs);
  }

  get confirmations(): number {
    return this.accusersByName.size - 1;
  }

  get accusers(): readonly Accuser[] {
    return [...this.accusersByName].map(([name, sinceMs]) => ({ name, sinceMs }));
  }

  /**
   * Records that node `from` suspects the member, too. Returns true if this confirmation is new and shortens the
   * suspicion. The caller should then gossip the confirmation.
   */
  confirm(from: string): boolean {
    const { clock, wanted, minMs, maxMs } = this.options;
    if (!this.running || this.confirmations >= wanted || this.accusersByName.has(from)) return false;
    const nowMs = clock.monotonicMs();
    this.accusersByName.set(from, nowMs);
    const totalMs = confirmedTimeoutMs(this.confirmations, wanted, minMs, maxMs);
    this.timer.cancel();
    this.timer = this.startTimer(Math.max(0, this.startedMs + totalMs - nowMs));
    return true;
  }

  /** Stops the timer, because the member refuted the suspicion or another node declared it dead. */
  cancel(): void {
    this.running = false;
    this.timer.cancel();
  }

  private startTimer(delayMs: number): Timer {
    return this.options.timers.after(delayMs, () => {
      const { clock, isOverload, maxMs, minMs } = this.options;
      const leftMs = this.startedMs + maxMs - clock.monotonicMs();
      if (leftMs >= 1 && isOverload?.()) {
        this.timer = this.startTimer(Math.min(leftMs, minMs));
        return;
      }
      this.running = false;
      this.options.expired(this.confirmations);
    });
  }
}
