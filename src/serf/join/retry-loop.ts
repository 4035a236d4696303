import type { Host, Timer } from "../../base/host.ts";
import { backoffMs } from "../../base/limits/backoff.ts";
import type { JoinResult } from "../../memberlist/sync/joiner.ts";
import type { SerfDeps } from "../deps.ts";
import { describeFailures } from "./join-failures.ts";
import { LeftSeeds } from "./left-seeds.ts";
import type { Rejoiner } from "./rejoiner.ts";
import { SeedPingLoop } from "./seed-ping-loop.ts";
import { Seeds } from "./seeds.ts";

/**
 * The wait between the first retries. It begins to double only after `quickRetries`, because machines that start
 * together come up a few seconds apart.
 */
const firstWaitMs = 1_000;
const quickRetries = 4;
/** The shortest time between two checks of the seeds while there are other members. The longest is twice as long. */
const seedCheckMs = 30_000;

/** The addresses that a node keeps trying. */
export interface SeedPlan {
  readonly addresses: readonly string[];
  /** Whether the node reports user events from before its join. */
  readonly replay: boolean;
  /** The longest time between two attempts. */
  readonly intervalMs: number;
  /** The node gives up if it has met no member after this number of intervals. By default, or with 0, never. */
  readonly retriesMax?: number;
  /** Gets the result of each attempt. Without a listener, the node logs each failure. */
  readonly listener?: RetryListener;
}

/** Gets a call for each attempt to join until an address answers, even an address that leads to this node itself. */
export interface RetryListener {
  began(): void;
  answered(result: JoinResult): void;
  failed(result: JoinResult, waitMs: number): void;
  gaveUp(result: JoinResult): void;
}

export interface RetryLoopDeps extends Pick<SerfDeps, "memberlist" | "membership"> {
  rejoiner(): Rejoiner | undefined;
  hasJoined(): boolean;
  join(addresses: readonly string[], replay: boolean, isRetry: boolean, done: (result: JoinResult) => void): void;
}

/**
 * Decides when a node tries to join, for the node's whole life. The node tries all seeds until one answers. It retries
 * the seeds and its snapshot's members until it has met a member. From then on, `Seeds` looks only for missing seeds.
 */
export class RetryLoop {
  private readonly deps: RetryLoopDeps;
  private readonly host: Host;
  private readonly seeds: Seeds;
  private readonly seedPings: SeedPingLoop;
  private plan: SeedPlan = { addresses: [], replay: false, intervalMs: seedCheckMs };
  /**
   * The addresses of a one-time `join` that reached only this node itself. They are retried until it meets a member.
   */
  private selfJoinAddresses: readonly string[] = [];
  private isAnswered = true;
  private retries = 0;
  private waitedMs = 0;
  private timer: Timer | undefined;
  /** The number of the latest turn, so that the result of a turn for a replaced plan is ignored. */
  private turn = 0;
  private isRunning = false;

  constructor(deps: RetryLoopDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    const seedDeps = { ...deps, leftSeeds: new LeftSeeds(deps) };
    this.seeds = new Seeds(seedDeps, host);
    this.seedPings = new SeedPingLoop(seedDeps, host);
  }

  get addresses(): readonly string[] {
    return [...new Set([...this.plan.addresses, ...(this.deps.hasJoined() ? [] : this.selfJoinAddresses)])];
  }

  /**
   * Replaces the plan. The new plan is tried at once if it adds an address, or if the old plan was different and had no
   * answer yet.
   */
  setPlan(plan: SeedPlan): void {
    const before = this.plan;
    this.plan = plan;
    this.seeds.expire();
    this.updateSeedPings();
    const hasNew = plan.addresses.some((address) => !before.addresses.includes(address));
    if (!hasNew && (this.isAnswered || keyOf(plan) === keyOf(before))) return;
    this.timer?.cancel();
    this.isAnswered = plan.addresses.length === 0;
    this.retries = this.waitedMs = 0;
    this.handleTurn(false);
  }

  /** Tries these addresses too, until the node has met a member. */
  adopt(addresses: readonly string[], replay: boolean): void {
    this.selfJoinAddresses = addresses;
    this.plan = { ...this.plan, replay };
    this.start();
  }

  start(): void {
    if (!this.isRunning) this.wait(this.nextWaitMs());
  }

  /** Updates which seeds get seed pings. Call it when the node has met a member, or has new seeds. */
  updateSeedPings(): void {
    this.seedPings.setSeeds(this.deps.hasJoined() ? this.plan.addresses : []);
  }

  /** Tries the seeds now, and resets the backoff. */
  retryNow(): void {
    this.timer?.cancel();
    this.retries = 0;
    this.seeds.expire();
    this.handleTurn(true);
  }

  stop(): void {
    this.timer?.cancel();
    this.turn += 1;
    this.seeds.stop();
    this.seedPings.setSeeds([]);
  }

  private handleTurn(isRetry: boolean): void {
    const { addresses, deps, plan } = this;
    const turn = ++this.turn;
    const proceed = (result?: JoinResult): void => {
      if (turn !== this.turn) return;
      if (result === undefined || this.isAnswered) this.wait(this.nextWaitMs());
      else this.handleResult(result);
    };
    const missesFormer = !deps.hasJoined() && deps.rejoiner()?.expectsAliveMember === true;
    if (missesFormer && isRetry && !deps.memberlist().joiner.isSearchPaused) deps.rejoiner()?.handleRetry();
    this.isRunning = addresses.length > 0 || missesFormer;
    if (!this.isRunning) return;
    if (addresses.length === 0) proceed();
    else if (this.isAnswered && deps.hasJoined()) this.seeds.joinMissingSeeds(addresses, proceed);
    else {
      if (!this.isAnswered) plan.listener?.began();
      deps.join(addresses, plan.replay, isRetry, proceed);
    }
  }

  private handleResult(result: JoinResult): void {
    const { intervalMs, listener, retriesMax = 0 } = this.plan;
    if (result.joined > 0 || result.reachedSelf) {
      this.isAnswered = true;
      this.wait(this.nextWaitMs());
      listener?.answered(result);
      return;
    }
    // `retriesMax` stands for that many full intervals, so the quick first retries do not make the node give up sooner.
    const leftMs = retriesMax > 0 ? retriesMax * intervalMs - this.waitedMs : Number.POSITIVE_INFINITY;
    if (leftMs <= 0 && this.retries >= retriesMax) {
      // A node that has met members in another way does not give up. It keeps checking its seeds in the background.
      this.isAnswered = this.deps.hasJoined();
      if (this.isAnswered) this.wait(this.nextWaitMs());
      else listener?.gaveUp(result);
      return;
    }
    const waitMs = Math.min(this.nextWaitMs(), Math.max(0, leftMs));
    this.waitedMs += waitMs;
    this.wait(waitMs);
    if (listener !== undefined) listener.failed(result, waitMs);
    else this.host.logger.log("WARN", `serf: failed to join, and will try again: ${describeFailures(result)}`);
  }

  /** Waits are random, because all nodes may have started at the same moment. */
  private nextWaitMs(): number {
    const { deps, host, plan } = this;
    if (this.isAnswered && deps.hasJoined() && deps.memberlist().aliveCount > 1) {
      this.retries = 0;
      return seedCheckMs * (1 + host.random.fraction());
    }
    const shortestMs = firstWaitMs + host.random.below(firstWaitMs / 4);
    return backoffMs(Math.max(0, this.retries++ - quickRetries), shortestMs, plan.intervalMs);
  }

  private wait(waitMs: number): void {
    this.isRunning = true;
    this.timer = this.host.timers.after(waitMs, () => this.handleTurn(true));
  }
}

function keyOf({ addresses, intervalMs, replay, retriesMax }: SeedPlan): string {
  return JSON.stringify([addresses, intervalMs, replay, retriesMax]);
}
