import type { Clock, Metrics } from "../../base/host.ts";
import type { MemberTable } from "../members/member-table.ts";
import { RecentKeys } from "../members/recent-keys.ts";
import type { MemberlistOptions } from "../options.ts";
import { suspicionTimeoutMs } from "../scaling.ts";

/**
 * The members that the crash detector skips for `fastFailureTruceMs`:
 *
 * - members that the detector suspected, but that were alive;
 * - members that were declared dead and came back so soon that the declaration looks wrong;
 * - members whose name another node claims.
 *
 * Only the ordinary probes can mark these members as failed, as when a host is down or the cluster has two members.
 * A member that restarts within seconds of a crash looks wrongly suspected, and is skipped too. Its next crash then
 * takes as long to detect as in HashiCorp Serf. `fast_failure_truce` sets the time to skip, by default ten minutes.
 */
export class CrashBackoff extends RecentKeys {
  private readonly options: MemberlistOptions;
  private readonly table: MemberTable;
  private readonly metrics: Metrics;

  constructor(options: MemberlistOptions, table: MemberTable, clock: Clock, metrics: Metrics) {
    super(clock, options.fastFailureTruceMs);
    this.options = options;
    this.table = table;
    this.metrics = metrics;
  }

  /**
   * Called when a member comes back `deadMs` after it was declared dead. If that is sooner than a suspicion would have
   * ended, the declaration counts as false, and crash detection skips the member for a while.
   */
  recordReturn(name: string, deadMs: number): void {
    const { options, table } = this;
    if (deadMs >= suspicionTimeoutMs(options.suspicionMult, table.length, options.probeIntervalMs)) return;
    this.metrics.increment("memberlist.failure.refuted");
    this.record(name);
  }
}
