import { setImmediate } from "node:timers";
import type { Lifeline } from "../embed/serf-node.ts";
import type { SimulatedHost, SimulatedNetwork } from "../simulator/index.ts";

/** How time passes in a test cluster. See `TestClusterOptions.time`. */
export type TestTime = "virtual" | "manual" | "real";

/** Controls the time of a simulated network. */
export interface Pace {
  /** Advances time by at most `limitMs`, then lets the program react. */
  step(limitMs: number): Promise<void>;
  /**
   * Called for each use of the cluster. Time then passes by itself for a limited period, so that a cluster that was not
   * closed does not keep the process alive.
   */
  wake(): void;
  stop(): void;
}

/**
 * How long virtual time passes after the last use of the cluster. Members detect every failure and every return within
 * it.
 */
const virtualAwakeMs = 600_000;
/** How long real time passes after the last use of the cluster. The process stays alive during it. */
const realAwakeMs = 10_000;
/** The interval between two steps in real time. */
const tickMs = 5;
/**
 * The longest time that one step in real time makes up for. If the process was paused for longer, the cluster was
 * paused too.
 */
const catchUpMsMax = 100;

export function createPace(time: TestTime, network: SimulatedNetwork): Pace {
  return time === "real" ? new RealPace(network) : new VirtualPace(network, time === "manual" ? 0 : virtualAwakeMs);
}

/** Lets time pass whenever a caller starts to wait for a node, because the node then calls `ref`. */
export function createLifeline({ transport }: SimulatedHost, pace: Pace): Lifeline {
  return { close: async () => transport.close(), ref: () => pace.wake(), unref: () => undefined, network: "test" };
}

/**
 * Runs as fast as the program can follow: one instant of the network in each turn of the event loop. So all promises
 * and listeners of one instant run before the next. `setImmediate` is imported from Node, because fake timers would
 * replace the global one.
 */
class VirtualPace implements Pace {
  private readonly network: SimulatedNetwork;
  private readonly awakeMs: number;
  private untilMs = 0;
  private isMoving = false;

  constructor(network: SimulatedNetwork, awakeMs: number) {
    this.network = network;
    this.awakeMs = awakeMs;
  }

  async step(limitMs: number): Promise<void> {
    this.runInstant(limitMs);
    await new Promise<void>((resolve) => setImmediate(resolve));
  }

  wake(): void {
    this.untilMs = this.network.nowMs + this.awakeMs;
    if (this.isMoving) return;
    this.isMoving = true;
    setImmediate(() => this.move());
  }

  stop(): void {
    this.untilMs = 0;
  }

  private move(): void {
    const leftMs = this.untilMs - this.network.nowMs;
    this.isMoving = leftMs > 0;
    if (!this.isMoving) return;
    this.runInstant(leftMs);
    setImmediate(() => this.move());
  }

  /** The network checks the condition before the first instant and after it, so the second check stops it. */
  private runInstant(limitMs: number): void {
    let asked = 0;
    this.network.runUntil(() => ++asked > 1, limitMs);
  }
}

/**
 * Follows the clock of the process. It uses the global `Date` and `setInterval`, so it also follows a test runner's
 * fake timers.
 */
class RealPace implements Pace {
  private readonly network: SimulatedNetwork;
  private untilMs = 0;
  private seenMs = 0;
  private interval: NodeJS.Timeout | undefined;

  constructor(network: SimulatedNetwork) {
    this.network = network;
  }

  async step(limitMs: number): Promise<void> {
    this.wake();
    await new Promise((resolve) => setTimeout(resolve, Math.min(limitMs, tickMs)));
  }

  wake(): void {
    this.untilMs = this.network.nowMs + realAwakeMs;
    if (this.interval !== undefined) return;
    this.seenMs = Date.now();
    this.interval = setInterval(() => this.tick(), tickMs);
  }

  stop(): void {
    clearInterval(this.interval);
    this.interval = undefined;
  }

  private tick(): void {
    const nowMs = Date.now();
    const passedMs = Math.max(0, nowMs - this.seenMs);
    this.seenMs = nowMs;
    this.network.run(Math.min(passedMs, catchUpMsMax));
    if (this.network.nowMs >= this.untilMs) this.stop();
  }
}
