import { copyBytes } from "../../base/bytes.ts";
import { heldEventsMs, notJoinedText } from "../../base/cluster/join-state.ts";
import { assert, SerfError } from "../../base/errors.ts";
import { formatDuration } from "../../base/go/duration.ts";
import type { Host, Timer } from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import { mark } from "../../base/marks.ts";
import type { SerfDeps } from "../deps.ts";
import type { EventAccepted } from "../events/event-pacer.ts";
import type { OwnEvent } from "../events/lone-events.ts";
import type { UserEvents } from "../events/user-events.ts";
import type { Joining } from "./joining.ts";

export interface HeldEventsDeps extends SerfDeps {
  readonly events: UserEvents;
  joining(): Joining;
}

/**
 * Keeps the user events of a node that is still looking for its cluster. The node's own listener gets the events at
 * once. The members get them after the join, with new Lamport times, because the earlier times would count as old.
 */
export class HeldEvents {
  private readonly deps: HeldEventsDeps;
  private readonly host: Host;
  private readonly warnings: RateLimitedLog;
  /** Oldest first. */
  private held = new Set<OwnEvent>();
  /**
   * The `done` callbacks of held events. They wait for the first attempt to join, so that a caller that shuts down
   * right after `done` does not lose its event.
   */
  private readonly callers = new Map<OwnEvent, EventAccepted>();
  /**
   * The Lamport time for the next held event's local report. The real clock is not advanced, because that would leave
   * gaps, and members wait for the events of gaps.
   */
  private nextTime = 0;
  private expiry: Timer | undefined;
  /** The held events of a former process. They join `held` when the node meets its first members. */
  private restored: readonly OwnEvent[] = [];
  /** The number of events that are no longer held, but still wait for their turn in a burst. */
  private sendingCount = 0;
  private keep: ((event: OwnEvent) => void) | undefined;

  constructor(deps: HeldEventsDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    this.warnings = RateLimitedLog.perMinute(host);
  }

  get count(): number {
    return this.held.size + this.restored.length;
  }

  /** True if the node has joined, and has sent all events that its own listener has got. */
  get isIdle(): boolean {
    return this.deps.joining().hasJoined && !this.mustHold && this.count + this.sendingCount === 0;
  }

  /**
   * Carries accepted events over a restart. `restored` are those of the former process, whose listener has had them.
   * When the node stops, `keep` gets each event that is still unsent, although its caller was told of success.
   */
  carryOver(restored: readonly OwnEvent[], keep: (event: OwnEvent) => void): void {
    this.restored = restored;
    this.keep = keep;
  }

  /** Implements `Serf.userEvent`: sends the event, or holds it until the node has joined. */
  send(name: string, payload: Uint8Array, coalesce: boolean, done: EventAccepted): void {
    const { events, joining, options } = this.deps;
    if (!this.mustHold) {
      this.releaseIfPossible();
      events.send({ name, payload, coalesce }, done);
      return;
    }
    events.check({ name, payload, coalesce });
    if (this.held.size >= options.eventsWaitingMax) {
      mark("too many events are held");
      const why = `the node ${notJoinedText(joining().status.lastFailure)}, and ${this.held.size} user events wait for that`;
      done(new SerfError("NOT_JOINED", why, { refusal: "too-many-held-events" }));
      return;
    }
    const lamportTime = Math.max(this.nextTime, events.received.clock.time);
    this.nextTime = lamportTime + 1;
    const event = { name, payload: copyBytes(payload), coalesce, lamportTime, atMs: this.host.clock.monotonicMs() };
    this.held.add(event);
    this.callers.set(event, done);
    this.awaitExpiry();
    events.received.reportOwn({ ...event, kind: "user-event" });
    this.releaseIfPossible();
  }

  /**
   * Called when the node meets its first members. If they already list the node, it has restarted, so the events that
   * it sent while alone are queued to be sent again.
   */
  recordFirstContact(wasListed: boolean): void {
    this.held = new Set([...this.takeRestored(), ...this.deps.events.lone.end(wasListed), ...this.held]);
    this.dropExpired();
  }

  /** After the first attempt to join: sends the held events, or only calls their `done` if they must still wait. */
  releaseIfPossible(): void {
    const joining = this.deps.joining();
    if (joining.heldCount !== undefined || this.held.size === 0) return;
    if (!this.mustHold) this.sendHeld();
    else if (this.callers.size > 0) {
      const plan = `The other members get it after the join, if that comes within ${formatDuration(heldEventsMs)}`;
      const line = `serf: a user event reached only this node: it ${notJoinedText(joining.status.lastFailure)}. ${plan}`;
      this.warnings.log("WARN", "held", line);
      for (const event of this.callers.keys()) this.takeCaller(event)?.();
    }
  }

  /** Called when the node leaves or shuts down. Sends the held events if the node has joined, or else gives up. */
  stop(): void {
    this.expiry?.cancel();
    if (this.deps.joining().hasJoined) this.sendHeld();
    const reason = new SerfError("NOT_RUNNING", "the node stopped before it had joined");
    this.giveUp([...this.takeRestored(), ...this.held], reason);
  }

  /**
   * Whether new events must be held. Knowing members is not enough to send: a restarted node can learn of members by
   * gossip before a push/pull brings the cluster's Lamport clock.
   */
  private get mustHold(): boolean {
    const { hasJoined, heldCount, isSeekingCluster } = this.deps.joining();
    return isSeekingCluster || heldCount !== undefined || (!hasJoined && this.deps.memberlist().aliveCount > 1);
  }

  private sendHeld(): void {
    for (const event of this.held) {
      this.held.delete(event);
      mark("a held event is sent after the join");
      const done = this.takeCaller(event) ?? ((error) => error && this.giveUp([event], error));
      this.sendingCount += 1;
      this.deps.events.sendReported(event, (error) => {
        this.sendingCount -= 1;
        done(error);
      });
    }
    assert(this.callers.size === 0, "only callers of held events wait");
  }

  private awaitExpiry(): void {
    const [oldest] = this.held;
    if (oldest === undefined || this.expiry !== undefined) return;
    const { clock, timers } = this.host;
    // Wait at least a second, so that expired events cause at most one log line a second.
    this.expiry = timers.after(Math.max(1_000, oldest.atMs + heldEventsMs - clock.monotonicMs()), () => {
      this.expiry = undefined;
      this.dropExpired();
      this.awaitExpiry();
    });
  }

  private dropExpired(): void {
    const expired = [...this.held].filter(({ atMs }) => this.host.clock.monotonicMs() - atMs >= heldEventsMs);
    this.drop(expired, new SerfError("NOT_JOINED", `the node did not join within ${formatDuration(heldEventsMs)}`));
  }

  /** Drops the events, except those that can be kept for the next process. */
  private giveUp(events: readonly OwnEvent[], reason: SerfError): void {
    const keep = reason.code === "NOT_RUNNING" ? this.keep : undefined;
    const dropped: OwnEvent[] = [];
    for (const event of events) {
      this.held.delete(event);
      if (keep === undefined || this.callers.has(event)) dropped.push(event);
      else keep(event);
    }
    this.drop(dropped, reason);
  }

  private drop(events: readonly OwnEvent[], reason: SerfError): void {
    for (const event of events) this.held.delete(event);
    this.logDropped(events, reason);
    for (const event of events) this.takeCaller(event)?.(reason);
  }

  private logDropped([first, ...more]: readonly OwnEvent[], reason: SerfError): void {
    if (first === undefined) return;
    mark("a held event is dropped");
    const what = `the user event ${JSON.stringify(first.name)}${more.length > 0 ? ` and ${more.length} more` : ""}`;
    this.host.logger.log("WARN", `serf: dropped ${what}, which no other member got: ${reason.message}`);
  }

  private takeRestored(): readonly OwnEvent[] {
    const { restored } = this;
    this.restored = [];
    return restored;
  }

  private takeCaller(event: OwnEvent): EventAccepted | undefined {
    const done = this.callers.get(event);
    this.callers.delete(event);
    return done;
  }
}
