import type { Clock } from "../base/host.ts";
import type { Schedule, ScheduledEvent } from "./schedule.ts";

/** The processor time that network work takes a process, in milliseconds. */
export interface ProcessorCosts {
  /** To send or to receive one packet, or one chunk of a stream. */
  readonly packetMs: number;
  /** To open or to accept one connection. */
  readonly connectionMs: number;
}

export const noCosts: ProcessorCosts = { packetMs: 0, connectionMs: 0 };

/** The processor of one process. Work keeps it busy for its cost, and the next event waits until then. */
export class SimulatedProcessor {
  private readonly schedule: Schedule;
  private readonly clock: Clock;
  private readonly usual: ProcessorCosts;
  private readonly freed: () => void;
  private costs: ProcessorCosts;
  private owedMs = 0;
  private work: ScheduledEvent | undefined;
  private freedMs = Number.NEGATIVE_INFINITY;

  /** `freed` is called each time that the processor stops being busy. */
  constructor(schedule: Schedule, clock: Clock, costs: ProcessorCosts, freed: () => void) {
    this.schedule = schedule;
    this.clock = clock;
    this.usual = costs;
    this.costs = costs;
    this.freed = freed;
  }

  get isBusy(): boolean {
    return this.work !== undefined;
  }

  get isSlowed(): boolean {
    return this.costs !== this.usual;
  }

  /** The last time at which it was busy, by the clock of the process. */
  get busyUntilMs(): number {
    return this.isBusy ? this.clock.monotonicMs() : this.freedMs;
  }

  spend(on: keyof ProcessorCosts): void {
    this.owedMs += this.costs[on];
    if (this.owedMs > 0 && !this.isBusy) this.proceed();
  }

  slow(costs: ProcessorCosts): void {
    this.costs = costs;
  }

  /** Returns to the usual costs, and completes the slow work at once. */
  restore(): void {
    if (!this.isSlowed) return;
    this.costs = this.usual;
    if (this.work === undefined) return;
    this.schedule.cancel(this.work);
    this.owedMs = 0;
    this.proceed();
  }

  private proceed(): void {
    const { owedMs } = this;
    this.owedMs = 0;
    this.work = owedMs > 0 ? this.schedule.after(owedMs, () => this.proceed()) : undefined;
    if (this.isBusy) return;
    this.freedMs = this.clock.monotonicMs();
    this.freed();
  }
}
