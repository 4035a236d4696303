/** Renews the reservations and drains of a run's targets, and frees the targets at the end. */

import { setTimeout as sleep } from "node:timers/promises";
import { type RunRequest, runReservationMs } from "../../rpc/runs.ts";
import { forEachTarget } from "./for-each-target.ts";
import type { Target } from "./target.ts";

const renewMs = runReservationMs / 5;
const renewDrainsMs = 500;
/**
 * The most renewals under way at once for one draining target. With packet loss, a renewal on a new connection is often
 * quicker than waiting for the earlier renewal to be retransmitted.
 */
const renewalsAtOnceMax = 8;
/** The largest batch whose targets get several renewals at once. A larger batch would need too many connections. */
const smallBatchMax = 16;
/**
 * How long `release` waits for the next answer. A target that does not answer must not delay the end of the command,
 * and its reservation expires by itself.
 */
const silenceMs = 1_000;

export class Reservations {
  private readonly targets: readonly Target[];
  /** The renewals that wait for their answer. */
  private readonly renewing = new Map<Target, Set<Promise<void>>>();
  private readonly timers: readonly NodeJS.Timeout[];
  private isOver = false;

  /** Starts to renew the targets' reservations and drains, until `release` is called. */
  constructor(targets: readonly Target[]) {
    this.targets = targets;
    const renewAll = () => void this.renew(this.reserved);
    const renewDrains = () => void this.renew(this.reserved.filter(({ isDraining }) => isDraining));
    this.timers = [setInterval(renewAll, renewMs).unref(), setInterval(renewDrains, renewDrainsMs).unref()];
  }

  /** Ends the reservations. Resolves when all targets have answered, or when no answer has come for a second. */
  async release(verdictOf: (target: Target) => RunRequest["Verdict"]): Promise<void> {
    this.isOver = true;
    for (const timer of this.timers) clearInterval(timer);
    let answers = 0;
    const all = forEachTarget(this.reserved, async (target) => {
      const verdict = verdictOf(target);
      // Waits for pending renewals, because a renewal that arrived after the release would reserve the target again.
      await Promise.all(this.renewing.get(target) ?? []);
      await target.release(verdict);
      answers += 1;
    }).then(() => true);
    for (let before = -1; before < answers; ) {
      before = answers;
      if (await Promise.race([all, sleep(silenceMs, false, { ref: false })])) return;
    }
  }

  private get reserved(): readonly Target[] {
    return this.targets.filter(({ isReserved }) => isReserved);
  }

  private renew(targets: readonly Target[]): Promise<void> {
    return forEachTarget(targets, async (target) => {
      const open = this.renewing.get(target) ?? new Set();
      const isUrgent = target.isDraining && targets.length <= smallBatchMax;
      if (this.isOver || open.size >= (isUrgent ? renewalsAtOnceMax : 1)) return;
      const asked = target.renew();
      this.renewing.set(target, open.add(asked));
      await asked;
      open.delete(asked);
    });
  }
}
