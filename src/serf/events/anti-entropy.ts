import type { Host, Timer } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import type { EventHistory } from "./event-history.ts";

/**
 * The shortest time between two checks for missed events. The longest is twice as long, to spread the push/pulls of
 * many nodes.
 */
const checkMs = 100;
/**
 * This many events between two checks count as a burst, after which the node asks for missed events even without a gap.
 * If several members send, their events share Lamport times, so an event can be lost without leaving a gap.
 */
const burstEvents = 8;
/**
 * Pulling stops after this many push/pulls in a row without a new event. One push/pull is not enough, because the
 * member that answers may lack the same events.
 */
const emptyPullsMax = 2;
/** The time between two push/pulls for missing events. Each carries the whole member list. */
const pullIntervalMs = 1_000;
/** If a member does not answer a pull within this time, it may be cut off or stopped, so another member is asked. */
const answerMs = 2_000;

export interface AntiEntropyDeps {
  readonly history: EventHistory;
  /** Begins a push/pull with a member that answers digests. Calls `done` once, later. False without such a member. */
  pull(done: () => void): boolean;
}

/**
 * Gets the user events that gossip lost. Each push/pull that this node begins carries a digest of its known events, and
 * the answer brings the missing events. After a gap in the Lamport times, or after a burst, the node begins extra
 * push/pulls at once, until they bring nothing new.
 */
export class AntiEntropy {
  private readonly deps: AntiEntropyDeps;
  private readonly host: Host;
  /** Lamport times before this one have been checked for gaps. */
  private checkedBefore = 0;
  /** The event clock's time at the last check. Gossip may still fill gaps after that time. */
  private checkTime = 0;
  /** The number of events that gossip brought since the last check. */
  private gossipedCount = 0;
  private wasBurst = false;
  /** The number of extra push/pulls still to begin. A push/pull that brings a new event resets the number. */
  private pullsLeft = 0;
  private timer: Timer | undefined;
  /** The number of the latest push/pull, so that the late end of an earlier push/pull is ignored. */
  private pullNumber = 0;
  private stopped = false;

  constructor(deps: AntiEntropyDeps, host: Host) {
    this.deps = deps;
    this.host = host;
  }

  /** Called for each new event of another member. */
  recordNewEvent(byPushPull: boolean): void {
    if (byPushPull) this.pullsLeft = emptyPullsMax;
    else this.gossipedCount += 1;
    this.checkSoon();
  }

  /** Called after each push/pull, which may have advanced the clock past events that this node lacks. */
  recordPushPull(): void {
    if (this.deps.history.clock.time > this.checkTime) this.checkSoon();
  }

  stop(): void {
    this.timer?.cancel();
    this.stopped = true;
  }

  private checkSoon(): void {
    if (this.timer === undefined) this.checkAfter(checkMs * (1 + this.host.random.fraction()));
  }

  private checkAfter(delayMs: number): void {
    if (this.stopped) return;
    this.timer?.cancel();
    this.timer = this.host.timers.after(delayMs, () => this.check());
  }

  private check(): void {
    this.timer = undefined;
    const isBurst = this.gossipedCount >= burstEvents;
    const isAfterBurst = this.wasBurst && !isBurst;
    this.gossipedCount = 0;
    this.wasBurst = isBurst;
    if (this.findGap() || isAfterBurst) this.pullsLeft = emptyPullsMax;
    if (this.pullsLeft > 0) this.pull();
    else if (isBurst || this.checkedBefore < this.checkTime) this.checkSoon();
  }

  /** Whether there is a new gap before the time of the last check. */
  private findGap(): boolean {
    const { history } = this.deps;
    const from = this.checkedBefore;
    const to = this.checkTime;
    this.checkedBefore = to;
    this.checkTime = history.clock.time;
    return history.hasGap(from, to);
  }

  private pull(): void {
    this.pullsLeft -= 1;
    const number = ++this.pullNumber;
    const hasBegun = this.deps.pull(() => {
      if (number === this.pullNumber) this.checkAfter(pullIntervalMs);
    });
    if (!hasBegun) return;
    mark("a node pulls missing events");
    this.host.metrics.increment("serf.events.pulls");
    this.checkAfter(answerMs);
  }
}
