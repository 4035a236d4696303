import type { Clock, Metrics } from "../../base/host.ts";
import type { MemberTable } from "../members/member-table.ts";
import { RecentKeys } from "../members/recent-keys.ts";
import type { MemberlistOptions } from "../options.ts";
import { suspicionTimeoutMs } from "../scaling.ts";

/**
 * The members that the crash detector skips for `fastFailureTruceMs`:
 *
 * - those that it suspected and that turned out to be alive;
 * - those that were declared dead and came back so soon that the declaration looks wrong;
 * - those whose name another node claims.
 *
 * Only the ordinary probes can mark these members as failed. The same holds if a member's host is down, or if there are
 * only two members. A crashed member that is back within a few seconds looks like one that was suspected wrongly. So
 * its next crash takes as long to detect as in HashiCorp Serf. `fast_failure_truce` sets the time, by default ten
 * minutes.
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
   * ended, the declaration counts as false, and the member is skipped.
   */
  recordReturn(name: string, deadMs: number): void {
    const { options, table } = this;
    if (deadMs >= suspicionTimeoutMs(options.suspicionMult, table.length, options.probeIntervalMs)) return;
    this.metrics.increment("memberlist.failure.refuted");
    this.record(name);
  }
}
