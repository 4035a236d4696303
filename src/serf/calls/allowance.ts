import type { Timer, Timers } from "../../base/host.ts";

/** A member gets more only while it holds less than this many times what is left. Alone, that is 15/16 of the limit. */
const shareFactor = 15;
const reportMs = 1_000;

interface Amount {
  calls: number;
  bytes: number;
}

/** Limits calls and their bytes. No member can take all, so a busy one starves no other. */
export class Allowance {
  private readonly max: Readonly<Amount>;
  private readonly timers: Timers;
  private readonly report: (calls: number) => void;
  private readonly total: Amount = { calls: 0, bytes: 0 };
  private readonly byMember = new Map<string, Amount>();
  private reportTimer: Timer | undefined;
  private isStopped = false;

  /** `report` gets the number of calls, at most once a second. */
  constructor(max: Amount, timers: Timers, report: (calls: number) => void) {
    this.max = max;
    this.timers = timers;
    this.report = report;
  }

  /** Returns the limit that a further call would pass. One call alone always fits. */
  findExcess(member: string, bytes: number): keyof Amount | undefined {
    const own = this.byMember.get(member)?.calls ?? 0;
    const free = this.max.calls - this.total.calls;
    return own >= shareFactor * free ? "calls" : this.hasRoomFor(member, bytes) ? undefined : "bytes";
  }

  hasRoomFor(member: string, bytes: number): boolean {
    const own = this.byMember.get(member)?.bytes ?? 0;
    const free = this.max.bytes - this.total.bytes;
    return this.total.bytes === 0 || (bytes <= free && own < shareFactor * free);
  }

  /** Negative amounts give back. */
  add(member: string, calls: number, bytes: number): void {
    const own = this.byMember.get(member) ?? { calls: 0, bytes: 0 };
    if (own.calls === 0) this.byMember.set(member, own);
    own.calls += calls;
    own.bytes += bytes;
    this.total.calls += calls;
    this.total.bytes += bytes;
    if (own.calls === 0) this.byMember.delete(member);
    if (this.reportTimer !== undefined || this.isStopped) return;
    this.reportTimer = this.timers.after(reportMs, () => {
      this.reportTimer = undefined;
      this.report(this.total.calls);
    });
  }

  stop(): void {
    this.isStopped = true;
    this.reportTimer?.cancel();
  }
}
