import type { Endpoint } from "../../base/address.ts";
import type { Timer, Timers } from "../../base/host.ts";
import { dropOldest } from "../../base/limits/oldest.ts";
import type { Ack, Nack } from "../../wire/messages.ts";

/** This many timed-out pings are remembered, so that their acks can be recognized as late. */
const overdueMax = 64;

/** Callbacks for the answers to a ping. */
export interface AckWaiter {
  /** The ack has arrived. After this call, the waiter gets no further calls. */
  ack(payload: Uint8Array, atMs: number, from: Endpoint): void;
  nack?(): void;
  /**
   * No ack came in time. After this call, the waiter gets no further calls. Without this method, the ping is only
   * forgotten, so a late ack does not count as a sign of overload.
   */
  expired?(): void;
}

/** The pings that wait for an answer, by sequence number: this node's own, and those that it relays. */
export class AckWaiters {
  private readonly timers: Timers;
  private readonly waiting = new Map<number, { readonly waiter: AckWaiter; readonly timer: Timer }>();
  private readonly overdue = new Set<number>();
  private readonly late: (from: Endpoint) => void;
  private lastSequence = 0;

  /** `late` is called for an ack whose ping has expired. */
  constructor(timers: Timers, late: (from: Endpoint) => void) {
    this.late = late;
    this.timers = timers;
  }

  get size(): number {
    return this.waiting.size;
  }

  /** Registers `waiter` for the answers to a new ping, and returns the sequence number to send in that ping. */
  expect(timeoutMs: number, waiter: AckWaiter): number {
    this.lastSequence = (this.lastSequence + 1) >>> 0;
    const sequence = this.lastSequence;
    const timer = this.timers.after(timeoutMs, () => {
      this.waiting.delete(sequence);
      if (waiter.expired === undefined) return;
      this.overdue.add(sequence);
      dropOldest(this.overdue, overdueMax);
      waiter.expired();
    });
    this.waiting.set(sequence, { waiter, timer });
    return sequence;
  }

  /** Ignores an ack with an unknown sequence number. */
  receiveAck(from: Endpoint, ack: Ack, atMs: number): void {
    if (this.overdue.delete(ack.sequence)) this.late(from);
    const entry = this.waiting.get(ack.sequence);
    if (entry === undefined) return;
    this.forget(ack.sequence);
    entry.waiter.ack(ack.payload, atMs, from);
  }

  receiveNack(nack: Nack): void {
    this.waiting.get(nack.sequence)?.waiter.nack?.();
  }

  forget(sequence: number): void {
    this.waiting.get(sequence)?.timer.cancel();
    this.waiting.delete(sequence);
  }

  clear(): void {
    for (const { timer } of this.waiting.values()) timer.cancel();
    this.waiting.clear();
  }
}
