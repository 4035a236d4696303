import type { Clock } from "../../base/host.ts";
import type { Awareness } from "./awareness.ts";

/** After a late ack, a node is as careful as with the worst default health score. */
const lateFactor = 8;
/** A late ack counts for this many probe intervals. */
const lateForProbes = 10;

/**
 * How much slowness this node sees: its own bad health, and acks that come late. Slow members look like a firewall or
 * like failures, and each reaction to that makes them slower still. So optional work shrinks with `factor`.
 */
export class Strain {
  private readonly awareness: Awareness;
  private readonly clock: Clock;
  private readonly lateForMs: number;
  private lateUntilMs = Number.NEGATIVE_INFINITY;

  constructor(awareness: Awareness, clock: Clock, probeIntervalMs: number) {
    this.awareness = awareness;
    this.clock = clock;
    this.lateForMs = lateForProbes * probeIntervalMs;
  }

  /** 1 if the node sees no slowness, and at most 8 with default options. */
  get factor(): number {
    return Math.max(this.awareness.scale(1), this.clock.monotonicMs() < this.lateUntilMs ? lateFactor : 1);
  }

  noteLateAck(): void {
    this.lateUntilMs = this.clock.monotonicMs() + this.lateForMs;
  }
}
