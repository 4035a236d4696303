/**
 * Renews the reservations and drains of a run's targets, and releases the targets at the end. A target ends both by
 * itself unless they are renewed, so that a caller that has crashed cannot block it.
 */

import { waitAtMost } from "../../host/wait-at-most.ts";
import { type RunRequest, runReservationMs } from "../../rpc/runs.ts";
import { forEachTarget } from "./for-each-target.ts";
import type { RemoteTarget } from "./remote-target.ts";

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
const releaseSilenceMs = 1_000;

export class ReservationRenewer {
  private readonly targets: readonly RemoteTarget[];
  /** The renewals that wait for their answer. */
  private readonly pendingRenewals = new Map<RemoteTarget, Set<Promise<void>>>();
  private readonly timers: readonly NodeJS.Timeout[];
  private isReleased = false;

  /** Starts to renew the targets' reservations and drains, until `release` is called. */
  constructor(targets: readonly RemoteTarget[]) {
    this.targets = targets;
    const renewAll = () => void this.renew(this.reserved);
    const renewDrains = () => void this.renew(this.reserved.filter(({ isDraining }) => isDraining));
    this.timers = [setInterval(renewAll, renewMs).unref(), setInterval(renewDrains, renewDrainsMs).unref()];
  }

  /** Ends the reservations. Resolves when all targets have answered, or when no answer has come for a second. */
  async release(verdictOf: (target: RemoteTarget) => RunRequest["Verdict"]): Promise<void> {
    this.isReleased = true;
    for (const timer of this.timers) clearInterval(timer);
    let answers = 0;
    const all = forEachTarget(this.reserved, async (target) => {
      const verdict = verdictOf(target);
      // Waits for pending renewals, because a renewal that arrived after the release would reserve the target again.
      await Promise.all(this.pendingRenewals.get(target) ?? []);
      await target.release(verdict);
      answers += 1;
    });
    for (let before = -1; before < answers;) {
      before = answers;
      if (await waitAtMost(all, releaseSilenceMs, { ref: false })) return;
    }
  }

  private get reserved(): readonly RemoteTarget[] {
    return this.targets.filter(({ isReserved }) => isReserved);
  }

  private renew(targets: readonly RemoteTarget[]): Promise<void> {
    return forEachTarget(targets, async (target) => {
      const open = this.pendingRenewals.get(target) ?? new Set();
      const isUrgent = target.isDraining && targets.length <= smallBatchMax;
      if (this.isReleased || open.size >= (isUrgent ? renewalsAtOnceMax : 1)) return;
      const asked = target.renewReservation();
      this.pendingRenewals.set(target, open.add(asked));
      await asked;
      open.delete(asked);
    });
  }
}
