import { type Endpoint, formatEndpoint } from "../../base/address.ts";
import type { Clock, Host } from "../../base/host.ts";
import type { Awareness } from "./awareness.ts";

/** After a late ack, a node is as careful as with the worst default health score. */
const lateFactor = 8;
/** A late ack counts for this many probe intervals. */
const lateForProbes = 10;
/** Late acks of two members show an overload for this many times as long. */
const overloadMult = 6;
/** The gossip of fewer members cannot keep an overload going, so they lose no speed for it. */
const crowdMin = 32;

/**
 * How much slowness this node sees: its own bad health, and acks that come late. Slow members look like a firewall or
 * like failures, and each reaction to that makes them slower still. So optional work shrinks with `factor`.
 */
export class OverloadDetector {
  private readonly awareness: Awareness;
  private readonly clock: Clock;
  private readonly members: { readonly length: number };
  private readonly lateForMs: number;
  private lastLate = { from: "", atMs: Number.NEGATIVE_INFINITY };
  /** The last late ack of another member than that one. */
  private otherLateMs = Number.NEGATIVE_INFINITY;
  private wasOverload = false;

  constructor(awareness: Awareness, clock: Clock, probeIntervalMs: number, members: { readonly length: number }) {
    this.members = members;
    this.awareness = awareness;
    this.clock = clock;
    this.lateForMs = lateForProbes * probeIntervalMs;
  }

  /** 1 if the node sees no slowness, and at most 8 with default options. */
  get factor(): number {
    return Math.max(
      this.awareness.scale(1),
      this.clock.monotonicMs() - this.lastLate.atMs < this.lateForMs ? lateFactor : 1,
    );
  }

  /** Several members answer late. Lost packets and failures do not look like that, and one slow member proves little. */
  get isOverload(): boolean {
    return (
      this.members.length >= crowdMin && this.clock.monotonicMs() - this.otherLateMs < overloadMult * this.lateForMs
    );
  }

  /** Stretches probes and gossip in an overload. Their packets would otherwise keep it going. */
  get slowdown(): number {
    return this.isOverload ? lateFactor : 1;
  }

  /** Tells the operator if an overload has begun or ended since the last call. */
  report({ logger, metrics }: Pick<Host, "logger" | "metrics">): void {
    if (this.isOverload === this.wasOverload) return;
    this.wasOverload = !this.wasOverload;
    metrics.gauge("memberlist.overload", Number(this.wasOverload));
    if (!this.wasOverload) logger.log("INFO", "memberlist: The overload has ended");
    else logger.log("WARN", "memberlist: Several members answer late. Failure detection is slower in this overload");
  }

  recordLateAck(sender: Endpoint): void {
    const from = formatEndpoint(sender);
    if (from !== this.lastLate.from) this.otherLateMs = this.lastLate.atMs;
    this.lastLate = { from, atMs: this.clock.monotonicMs() };
  }
}
