import type { Host, Timer } from "../../base/host.ts";

export interface EventOrderOptions {
  /** The longest time that an event waits for earlier ones. 0: no event waits. */
  readonly waitMs: number;
  /** An event waits only for missing events that are at most this many Lamport times before it. */
  readonly window: number;
}

interface Held<T> {
  readonly sinceMs: number;
  /** The waiting events of one Lamport time. Empty if that time has only this node's own event, which never waits. */
  readonly events: T[];
}

/**
 * Delivers user events in the order of their Lamport times. An event waits while there is a gap before it: the missing
 * event was probably lost and arrives again by gossip or by a push/pull. The wait is limited, because some times never
 * had an event. An event that arrives after its turn is delivered at once.
 */
export class EventOrder<T> {
  private readonly options: EventOrderOptions;
  private readonly host: Pick<Host, "clock" | "timers">;
  private readonly deliver: (event: T) => void;
  /** Events that wait, by Lamport time, in the order of arrival. */
  private readonly held = new Map<number, Held<T>>();
  /** Everything before this time was delivered or given up. Undefined until the first event. */
  private nextTime: number | undefined;
  private timer: Timer | undefined;

  constructor(options: EventOrderOptions, host: Pick<Host, "clock" | "timers">, deliver: (event: T) => void) {
    this.options = options;
    this.host = host;
    this.deliver = deliver;
  }

  /** Delivers the event when its turn has come. An event of this node (`isOwn`) is delivered at once. */
  take(time: number, event: T, isOwn: boolean): void {
    this.hold(time, event, isOwn);
    this.release();
  }

  /** Like `take`, for the events of a push/pull, oldest first. They are sorted in among the waiting events. */
  takeAll(events: readonly (readonly [time: number, event: T])[]): void {
    for (const [time, event] of events) this.hold(time, event, false);
    this.release();
  }

  /** Stops waiting for missing events from before the Lamport time `time`. */
  settleBefore(time: number): void {
    const earlier = [...this.held.keys()].filter((one) => one < time).sort((a, b) => a - b);
    for (const one of [...earlier, time]) {
      if (this.nextTime !== undefined && one <= this.nextTime) continue;
      this.nextTime = one;
      this.release();
    }
  }

  /** Delivers all events that wait. */
  flush(): void {
    this.settleBefore(Math.max(0, ...this.held.keys()) + 1);
    this.timer?.cancel();
  }

  /** Keeps the event until `release`, unless its turn is over or it is this node's own. */
  private hold(time: number, event: T, isOwn: boolean): void {
    const { waitMs, window } = this.options;
    this.nextTime ??= time;
    const waits = !isOwn && waitMs > 0 && time >= this.nextTime;
    if (!waits) this.deliver(event);
    if (waitMs === 0 || time < this.nextTime) return;
    const held = this.held.get(time) ?? { sinceMs: this.host.clock.monotonicMs(), events: [] };
    this.held.set(time, held);
    if (waits) held.events.push(event);
    if (time - window > this.nextTime) this.settleBefore(time - window);
  }

  /** Delivers events up to the next gap. A listener may send an event meanwhile, which calls this function again. */
  private release(): void {
    while (this.nextTime !== undefined) {
      const next = this.held.get(this.nextTime);
      if (next === undefined) break;
      const event = next.events.shift();
      if (event !== undefined) this.deliver(event);
      else {
        this.held.delete(this.nextTime);
        this.nextTime += 1;
      }
    }
    this.awaitTimeout();
  }

  private awaitTimeout(): void {
    const [first] = this.held.values();
    if (first === undefined || this.timer !== undefined) return;
    const leftMs = first.sinceMs + this.options.waitMs - this.host.clock.monotonicMs();
    this.timer = this.host.timers.after(Math.max(1, leftMs), () => this.handleTimeout());
  }

  /** If the event that has waited longest has reached `waitMs`, stops waiting for the missing events before it. */
  private handleTimeout(): void {
    this.timer = undefined;
    const [first] = this.held;
    if (first === undefined) return;
    const [time, { sinceMs }] = first;
    if (sinceMs + this.options.waitMs <= this.host.clock.monotonicMs()) this.settleBefore(time);
    this.awaitTimeout();
  }
}
