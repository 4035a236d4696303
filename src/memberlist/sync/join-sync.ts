import type { Timer } from "../../base/host.ts";
import type { Deps } from "../deps.ts";
import type { Dissemination } from "../gossip/dissemination.ts";
import type { PushPull } from "./push-pull.ts";

/** The average wait before the first check for new members. By then, gossip has spread the first joins. */
const firstWaitMs = 1_000;
/**
 * The number of checks for new members. The wait doubles before each check. After the fifth, half a minute has passed,
 * and the regular push/pulls take over.
 */
const checksMax = 5;

export interface JoinSyncDeps extends Deps {
  readonly dissemination: Dissemination;
  readonly pushPull: PushPull;
}

/**
 * Runs extra push/pulls soon after a start or a join, as long as gossip brings new members.
 *
 * If many nodes start together, each knows few others at first, so the gossip about some joins misses some nodes.
 * Without these exchanges, a node could lack members until the next regular push/pull, minutes later. HashiCorp's
 * memberlist runs no extra push/pulls, and neither does a node with `dissemination: "timer"`.
 */
export class JoinSync {
  private readonly deps: JoinSyncDeps;
  private timer: Timer | undefined;
  private checkCount = 0;
  private hasNewMembers = false;

  constructor(deps: JoinSyncDeps) {
    this.deps = deps;
  }

  /**
   * Called when this node has started or joined. From now on, it checks `checksMax` times whether gossip has brought
   * new members, and runs a push/pull each time that gossip has.
   */
  begin(): void {
    if (this.deps.options.pushPullIntervalMs === 0) return;
    this.stop();
    this.checkCount = 0;
    this.hasNewMembers = false;
    this.scheduleCheck();
  }

  /** Gossip brought a member that was not listed here. */
  recordNewMember(): void {
    this.hasNewMembers = true;
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  private scheduleCheck(): void {
    const { random, timers } = this.deps;
    // The delay is randomized, because all nodes may have started at the same moment.
    const delayMs = firstWaitMs * 2 ** this.checkCount * (0.5 + random.fraction());
    this.timer = timers.after(delayMs, () => this.syncIfNewMembers());
  }

  private syncIfNewMembers(): void {
    const { dissemination, pushPull } = this.deps;
    this.checkCount += 1;
    if (this.checkCount < checksMax) this.scheduleCheck();
    if (!this.hasNewMembers || !dissemination.isEager) return;
    this.hasNewMembers = false;
    pushPull.exchangeNow((succeeded) => {
      if (!succeeded) this.hasNewMembers = true;
    });
  }
}
