import { setImmediate } from "node:timers";
import type { Lifeline } from "../embed/serf-node.ts";
import type { SimulatedHost, SimulatedNetwork } from "../simulator/index.ts";

/** How time passes in a test cluster. See `TestClusterOptions.time`. */
export type TestTime = "virtual" | "manual" | "real";

/** Controls the time of a simulated network. */
export interface Pace {
  /** Advances time by at most `limitMs`, then yields to the event loop so that promises and listeners can run. */
  step(limitMs: number): Promise<void>;
  /**
   * Called for each use of the cluster. Time then passes by itself for a limited period, so that a cluster that was not
   * closed does not keep the process alive.
   */
  wake(): void;
  stop(): void;
}

/**
 * How long virtual time keeps running after the last use of the cluster. This is long enough for the members to detect
 * every member that has failed or has come back.
 */
const virtualAwakeMs = 600_000;
/** In "real" mode, how long time keeps running after the last use of the cluster. The process stays alive meanwhile. */
const realAwakeMs = 10_000;
/** In "real" mode, how often the network's time catches up with the clock of the process. */
const tickMs = 5;
/**
 * In "real" mode, the network's time advances by at most this much in one tick. If the process was paused for longer,
 * the rest of the pause is skipped, as if the cluster had been paused too.
 */
const catchUpMsMax = 100;

export function createPace(time: TestTime, network: SimulatedNetwork): Pace {
  return time === "real" ? new RealPace(network) : new VirtualPace(network, time === "manual" ? 0 : virtualAwakeMs);
}

/**
 * Connects a node to the simulated time. A node calls `ref` whenever a caller starts to wait for one of its operations.
 * Here `ref` sets the time running, so that the operation can finish.
 */
export function createLifeline({ transport }: SimulatedHost, pace: Pace): Lifeline {
  return { close: async () => transport.close(), ref: () => pace.wake(), unref: () => undefined, network: "test" };
}

/**
 * Advances simulated time as fast as possible. Each turn of the event loop runs one instant: the network's events that
 * are due at the same time. So all promises and listeners of one instant run before the next instant. `setImmediate` is
 * imported from Node, because fake timers would replace the global one.
 */
class VirtualPace implements Pace {
  private readonly network: SimulatedNetwork;
  private readonly awakeMs: number;
  private untilMs = 0;
  private isAdvancing = false;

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
    if (this.isAdvancing) return;
    this.isAdvancing = true;
    setImmediate(() => this.advanceInBackground());
  }

  stop(): void {
    this.untilMs = 0;
  }

  private advanceInBackground(): void {
    const leftMs = this.untilMs - this.network.nowMs;
    this.isAdvancing = leftMs > 0;
    if (!this.isAdvancing) return;
    this.runInstant(leftMs);
    setImmediate(() => this.advanceInBackground());
  }

  /**
   * Runs only the network's next instant with events, if it is within `limitMs`. `runUntil` checks its condition at the
   * start and after each instant, so a condition that holds at the second check stops it after one instant.
   */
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
