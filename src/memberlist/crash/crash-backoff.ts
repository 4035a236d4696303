import type { Clock, Metrics } from "../../base/host.ts";
import type { MemberTable } from "../members/member-table.ts";
import { RecentKeys } from "../members/recent-keys.ts";
import type { MemberlistOptions } from "../options.ts";
import { suspicionTimeoutMs } from "../scaling.ts";

/**
 * Members that the crash detector leaves alone for some time (`fastFailureTruceMs`):
 *
 * - those that it suspected and that live;
 * - those that were declared dead and came back so soon that the declaration looks wrong;
 * - those whose name another node claims.
 *
 * Ordinary probes alone decide if the host is down, if there are only two members, and for ten minutes about a member
 * that was suspected wrongly. A crashed member that is back within a few seconds looks the same. So its next crash
 * takes as long to detect as in HashiCorp Serf. `fast_failure_truce` sets these ten minutes.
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

  /** A member is about to be alive again, and `deadMs` ago it was declared dead. */
  recordReturn(name: string, deadMs: number): void {
    const { options, table } = this;
    if (deadMs >= suspicionTimeoutMs(options.suspicionMult, table.length, options.probeIntervalMs)) return;
    this.metrics.increment("memberlist.failure.refuted");
    this.record(name);
  }
}
