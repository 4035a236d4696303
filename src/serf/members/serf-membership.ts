import { isProgram, isRestarting } from "../../base/cluster/services.ts";
import { assert } from "../../base/errors.ts";
import type { Host, Timer } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import { isRejected } from "../../base/rejected.ts";
import type { MemberDelegate } from "../../memberlist/delegates.ts";
import type { Member } from "../../memberlist/members/member.ts";
import type { MemberEventKind, SerfEvent } from "../events/events.ts";
import { LamportClock } from "../lamport-clock.ts";
import type { JoinIntent, LeaveIntent } from "../messages.ts";
import type { MemberStatus, SerfMember } from "./member.ts";
import { RecentIntents } from "./recent-intents.ts";
import { decideDeparture, decideJoin, decideLeave } from "./status-rules.ts";
import { decodeTags } from "./tags.ts";

/**
 * How long an attached program stays in the list after it has failed or left. The program's agent normally removes it
 * sooner, but can be down too, as after a reboot.
 */
const programMsMax = 60_000;

/** A member with the data that only this class needs. */
interface MemberRecord {
  flapsAtMs?: readonly number[];
  view: SerfMember;
  /** Lamport time of the newest intent about the member. */
  statusTime: number;
  /** Monotonic time at which memberlist reported that the member failed or left. */
  goneAtMs: number | undefined;
  /** For a member that is down: false if an operator has forced it to leave. */
  mayReturn: boolean;
  /** Monotonic time by which a leaving member should have left: see `overdueLeaves`. */
  leaveDueMs: number;
  /** True once `leaveDueMs` has passed and the member's leave intent was gossiped again. */
  leaveRepeated: boolean;
}

/** The time limit for a leave, which takes about ten seconds. */
const leaveLimitMs = 30_000;
/** The time limit for a member to refute or confirm that it leaves. */
const leaveRefutationMs = 15_000;
const retainedFlapsMax = 10;

export interface MembershipTimes {
  /** A member that returns within this time after it failed counts as flapping. */
  readonly flapTimeoutMs: number;
  /** How long to wait for a leaving member before it is pruned. */
  readonly pruneDelayMs: number;
}

/** How long former members and intents are kept. */
export interface ReapTimeouts {
  readonly intentMs: number;
  readonly failedMs: number;
  readonly leftMs: number;
  /** Returns the time for one member, in place of the time for its status. */
  readonly override?: ((member: SerfMember, timeoutMs: number) => number) | undefined;
}

export interface MembershipNode {
  readonly name: string;
  /** False once this node has begun to leave. */
  isStaying(): boolean;
  /** Announces a join that is newer than a false leave intent about this node. */
  refuteLeave(): void;
  /** Called when a member was removed from the list. */
  erased(name: string): void;
  report(event: SerfEvent): void;
}

/**
 * The members of the cluster with Serf's statuses. Memberlist reports which members are up, through the delegate's
 * three methods. Intents show which members meant to leave. `status-rules` decides the status from both.
 */
export class SerfMembership implements MemberDelegate {
  readonly clock = new LamportClock();
  private readonly records = new Map<string, MemberRecord>();
  private readonly recentIntents = new RecentIntents();
  /** Timers of leaving members that will be pruned, by name. */
  private readonly prunes = new Map<string, Timer>();
  private readonly node: MembershipNode;
  private readonly times: MembershipTimes;
  private readonly host: Host;
  private readonly changeListeners: ((name: string) => void)[] = [];

  constructor(node: MembershipNode, times: MembershipTimes, host: Host) {
    this.node = node;
    this.times = times;
    this.host = host;
  }

  // Reading the member list.

  get size(): number {
    return this.records.size;
  }

  members(): SerfMember[] {
    return [...this.records.values()].map((record) => record.view);
  }

  member(name: string): SerfMember | undefined {
    return this.records.get(name)?.view;
  }

  /** Calls `listener` when a member or its status has changed, or it was removed. The member event comes afterwards. */
  onChange(listener: (name: string) => void): void {
    this.changeListeners.push(listener);
  }

  /** How often the member failed and soon came back, within the last `withinMs`. At most `retainedFlapsMax`. */
  countFlaps(name: string, withinMs: number): number {
    const sinceMs = this.host.clock.monotonicMs() - withinMs;
    return this.records.get(name)?.flapsAtMs?.filter((atMs) => atMs >= sinceMs).length ?? 0;
  }

  /** @internal The time since the member failed or left. Undefined for any other name. */
  goneForMs(name: string): number | undefined {
    const goneAtMs = this.records.get(name)?.goneAtMs;
    return goneAtMs === undefined ? undefined : this.host.clock.monotonicMs() - goneAtMs;
  }

  /** Returns true if the name is not a member, and a recent intent says that it left. */
  hasHeardOfLeave(name: string): boolean {
    return this.heardLeaveTime(name) !== undefined;
  }

  /** @internal The Lamport time of a recent leave intent about a name that is not in the member list, if any. */
  heardLeaveTime(name: string): number | undefined {
    const intent = this.records.has(name) ? undefined : this.recentIntents.find(name);
    return intent?.kind === "leave" ? intent.lamportTime : undefined;
  }

  withStatus(status: MemberStatus): SerfMember[] {
    return this.members().filter((member) => member.status === status);
  }

  /** @internal The members that have failed, or have left by themselves within the last `leftMsMax`. */
  expectedBack(leftMsMax: number): SerfMember[] {
    const sinceMs = this.host.clock.monotonicMs() - leftMsMax;
    const isExpected = ({ goneAtMs, mayReturn, view }: MemberRecord) =>
      view.status === "failed" || (view.status === "left" && mayReturn && goneAtMs! >= sinceMs);
    return [...this.records.values()].filter(isExpected).map(({ view }) => view);
  }

  /** @internal The failed members, the latest failure first. */
  latestFailed(): SerfMember[] {
    return [...this.records.values()]
      .filter(({ view }) => view.status === "failed")
      .sort((a, b) => b.goneAtMs! - a.goneAtMs!)
      .map(({ view }) => view);
  }

  /**
   * Returns the leave intents to gossip again, because their members should have left by now. Such a member may have
   * missed the intent, or its refutation was lost. The repeat makes the member refute the intent or leave. A HashiCorp
   * agent may do neither, so a member that still runs later is shown as alive again.
   */
  overdueLeaves(): LeaveIntent[] {
    const nowMs = this.host.clock.monotonicMs();
    const overdue: LeaveIntent[] = [];
    for (const record of this.records.values()) {
      if (record.view.status !== "leaving" || nowMs < record.leaveDueMs) continue;
      const { name } = record.view;
      if (record.leaveRepeated) {
        this.log("INFO", `${name} did not leave and is still alive`);
        this.updateView(record, { ...record.view, status: "alive" });
        continue;
      }
      record.leaveDueMs = nowMs + leaveRefutationMs;
      record.leaveRepeated = true;
      mark("an overdue leave intent is sent again");
      overdue.push({ kind: "leave", lamportTime: record.statusTime, node: name, prune: false });
    }
    return overdue;
  }

  hasOthersAlive(): boolean {
    return this.othersPresent().some(({ status }) => status === "alive");
  }

  /** All other members that are alive or leaving. */
  othersPresent(): SerfMember[] {
    return this.members().filter(
      ({ name, status }) => name !== this.node.name && (status === "alive" || status === "leaving"),
    );
  }

  /** The Lamport time of the newest intent about each member, for a push/pull. */
  statusTimes(): Map<string, number> {
    const times = new Map<string, number>();
    for (const [name, record] of this.records) times.set(name, record.statusTime);
    return times;
  }

  // The methods of `MemberDelegate`, which memberlist calls.

  memberJoined(member: Member): void {
    const known = this.records.get(member.name);
    const record = known ?? this.createRecord(member);
    if (known !== undefined) {
      this.recordFlap(known);
      this.updateView(known, this.viewOf(member, "alive"));
      known.goneAtMs = undefined;
    }
    this.host.metrics.increment("serf.member.join");
    this.log("INFO", `EventMemberJoin: ${member.name} ${member.address}`);
    this.report("member-join", record);
  }

  memberLeft(member: Member): void {
    const record = this.records.get(member.name);
    if (record === undefined) return;
    const status = decideDeparture(record.view.status, member.state === "left");
    if (status === undefined) {
      this.log("WARN", `Bad state when leave: ${record.view.status}`);
      return;
    }
    this.updateView(record, { ...record.view, status });
    record.goneAtMs = this.host.clock.monotonicMs();
    record.mayReturn = status === "failed" || member.state === "left";
    this.host.metrics.increment(`serf.member.${status}`);
    const event = status === "left" ? "EventMemberLeave" : "EventMemberFailed";
    this.log("INFO", `${event}: ${member.name} ${record.view.address}`);
    this.report(status === "left" ? "member-leave" : "member-failed", record);
  }

  memberUpdated(member: Member): void {
    const record = this.records.get(member.name);
    if (record === undefined) return;
    this.updateView(record, this.viewOf(member, record.view.status));
    this.host.metrics.increment("serf.member.update");
    this.log("INFO", `EventMemberUpdate: ${member.name}`);
    this.report("member-update", record);
  }

  // Intents. Each method returns true if the intent is new and must be passed on.

  /** `isInferred`: no node has sent the intent. A push/pull only lists the member as left, and does not say why. */
  receiveLeaveIntent(intent: LeaveIntent, { isInferred = false } = {}): boolean {
    this.clock.witness(intent.lamportTime);
    const record = this.records.get(intent.node);
    if (record === undefined) return this.keepIntent("leave", intent);
    const aboutUsWhileAlive = intent.node === this.node.name && this.node.isStaying();
    const verdict = decideLeave(
      { status: record.view.status, statusTime: record.statusTime },
      intent.lamportTime,
      aboutUsWhileAlive,
    );
    if (verdict === "ignore") return false;
    if (verdict === "refute") {
      mark("a node refutes a leave intent");
      this.log("DEBUG", "Refuting an older leave intent");
      this.node.refuteLeave();
      return false;
    }
    record.statusTime = intent.lamportTime;
    // A member sends its own intent before it goes down. So a new intent about a member that is down is a force-leave.
    if (record.goneAtMs !== undefined && !isInferred) record.mayReturn = false;
    if (verdict === "leaving") this.beginLeave(record);
    if (verdict === "left") this.applyForcedLeave(record);
    if (intent.prune) this.prune(record);
    return true;
  }

  receiveJoinIntent(intent: JoinIntent): boolean {
    this.clock.witness(intent.lamportTime);
    const record = this.records.get(intent.node);
    if (record === undefined) return this.keepIntent("join", intent);
    const verdict = decideJoin({ status: record.view.status, statusTime: record.statusTime }, intent.lamportTime);
    if (verdict === "ignore") return false;
    record.statusTime = intent.lamportTime;
    if (verdict === "alive") this.updateView(record, { ...record.view, status: "alive" });
    return true;
  }

  /**
   * Merges the status time that a push/pull has for a member that has not left. A time for this node that is later than
   * the node's last intent means that some member has a leave intent that never arrived here. This node refutes that
   * intent, or the member would keep listing this node as "leaving".
   */
  receiveStatusTime(node: string, lamportTime: number): void {
    const own = node === this.node.name ? this.records.get(node) : undefined;
    if (own !== undefined && this.node.isStaying() && lamportTime > own.statusTime) {
      mark("a push/pull shows a node a leave intent about it");
      this.clock.witness(lamportTime);
      this.node.refuteLeave();
    } else this.receiveJoinIntent({ kind: "join", lamportTime, node });
  }

  // Removing members.

  /** Removes intents about unknown members, failed members and members that left, each after its own timeout. */
  reap(timeouts: ReapTimeouts): void {
    const nowMs = this.host.clock.monotonicMs();
    for (const record of this.records.values()) {
      if (record.goneAtMs === undefined || record.view.name === this.node.name) continue;
      const ofStatusMs = record.view.status === "failed" ? timeouts.failedMs : timeouts.leftMs;
      const usualMs = isProgram(record.view) ? Math.min(ofStatusMs, programMsMax) : ofStatusMs;
      const timeoutMs = timeouts.override?.(record.view, usualMs) ?? usualMs;
      // The comparison is negated so that the member stays if `override` returns NaN.
      if (!(nowMs - record.goneAtMs > timeoutMs)) continue;
      mark("a member is reaped");
      this.log("INFO", `EventMemberReap: ${record.view.name}`);
      this.erase(record);
    }
    this.recentIntents.reap(nowMs, timeouts.intentMs);
  }

  stop(): void {
    for (const timer of this.prunes.values()) timer.cancel();
    this.prunes.clear();
  }

  private createRecord(member: Member): MemberRecord {
    const intent = this.recentIntents.find(member.name);
    const status = intent?.kind === "leave" ? "leaving" : "alive";
    const record = {
      view: this.viewOf(member, status),
      statusTime: intent?.lamportTime ?? 0,
      goneAtMs: undefined,
      mayReturn: true,
      leaveDueMs: this.host.clock.monotonicMs() + leaveLimitMs,
      leaveRepeated: false,
    };
    this.records.set(member.name, record);
    for (const listener of this.changeListeners) listener(member.name);
    return record;
  }

  private beginLeave(record: MemberRecord): void {
    this.updateView(record, { ...record.view, status: "leaving" });
    record.leaveDueMs = this.host.clock.monotonicMs() + leaveLimitMs;
    record.leaveRepeated = false;
  }

  private viewOf(member: Member, status: MemberStatus): SerfMember {
    const decoded = decodeTags(member.meta);
    if (isRejected(decoded)) this.log("ERR", `Failed to decode tags: ${decoded.detail}`);
    return {
      name: member.name,
      address: member.address,
      port: member.port,
      tags: isRejected(decoded) ? {} : decoded.tags,
      status,
      versions: member.versions,
    };
  }

  private keepIntent(kind: "join" | "leave", intent: { readonly node: string; readonly lamportTime: number }): boolean {
    return this.recentIntents.keep(intent.node, kind, intent.lamportTime, this.host.clock.monotonicMs());
  }

  private recordFlap(record: MemberRecord): void {
    if (record.view.status !== "failed" || record.goneAtMs === undefined || isRestarting(record.view)) return;
    if (this.host.clock.monotonicMs() - record.goneAtMs >= this.times.flapTimeoutMs) return;
    this.host.metrics.increment("serf.member.flap");
    record.flapsAtMs = [...(record.flapsAtMs ?? []), this.host.clock.monotonicMs()].slice(-retainedFlapsMax);
  }

  /** Marks a failed member as "left", so that no node tries to reach it again. */
  private applyForcedLeave(record: MemberRecord): void {
    this.updateView(record, { ...record.view, status: "left" });
    this.log("INFO", `EventMemberLeave (forced): ${record.view.name} ${record.view.address}`);
    this.report("member-leave", record);
  }

  /**
   * Removes a member from the list. A leaving member is removed only once it has left, and stays if it refutes the
   * leave. If it were removed while alive, memberlist would never report it again.
   */
  private prune(record: MemberRecord): void {
    const { name, status } = record.view;
    if (name === this.node.name) return;
    if (status !== "leaving") {
      this.eraseForced(record);
      return;
    }
    mark("a leaving member is pruned");
    if (!this.prunes.has(name)) this.pruneOnceGone(name);
  }

  private pruneOnceGone(name: string): void {
    const timer = this.host.timers.after(this.times.pruneDelayMs, () => {
      this.prunes.delete(name);
      const current = this.records.get(name);
      if (current?.view.status === "left") this.eraseForced(current);
      else if (current?.view.status === "leaving") this.pruneOnceGone(name);
    });
    this.prunes.set(name, timer);
  }

  private eraseForced(record: MemberRecord): void {
    this.log("INFO", `EventMemberReap (forced): ${record.view.name} ${record.view.address}`);
    this.erase(record);
  }

  private erase(record: MemberRecord): void {
    const { name } = record.view;
    assert(name !== this.node.name, "the local member is never erased");
    this.prunes.get(name)?.cancel();
    this.prunes.delete(name);
    this.records.delete(name);
    for (const listener of this.changeListeners) listener(name);
    this.node.erased(name);
    this.report("member-reap", record);
  }

  private updateView(record: MemberRecord, view: SerfMember): void {
    record.view = view;
    for (const listener of this.changeListeners) listener(view.name);
  }

  private report(kind: MemberEventKind, record: MemberRecord): void {
    this.node.report({ kind, members: [record.view] });
  }

  private log(level: "DEBUG" | "INFO" | "WARN" | "ERR", text: string): void {
    this.host.logger.log(level, `serf: ${text}`);
  }
}
