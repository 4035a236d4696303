import { SerfError } from "../../base/errors.ts";
import type { Host, Timer } from "../../base/host.ts";
import { TokenBucket } from "../../base/limits/token-bucket.ts";
import { mark } from "../../base/marks.ts";

/** The number of events that can be sent at once after a pause. They fill a few packets. */
const atOnceMax = 64;
/** Events that had to wait are sent together after this time, to share packets. */
const batchMs = 5;

export interface EventPacerDeps {
  /** The limit on events per second. */
  readonly perSecond: number;
  /** The limit on events that wait. One more is refused. */
  readonly waitingMax: number;
  /** Returns false while an event of this size must wait, because earlier events are still being sent. */
  hasRoom(bytes: number): boolean;
}

/** Called once for each event: without an error when the event is sent, or with the reason why it is not. */
export type EventAccepted = (error?: SerfError) => void;

interface WaitingEvent {
  readonly send: () => void;
  readonly done: EventAccepted;
  readonly bytes: number;
}

/** Slows a burst of user events down to the rate that other members can take. */
export class EventPacer {
  private readonly deps: EventPacerDeps;
  private readonly host: Host;
  private readonly bucket: TokenBucket;
  private readonly waiting = new Set<WaitingEvent>();
  private timer: Timer | undefined;

  constructor(deps: EventPacerDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    this.bucket = new TokenBucket(host.clock, deps.perSecond, atOnceMax);
  }

  /**
   * Calls `send` when it is the event's turn, and then `done`. Throws TOO_MANY_USER_EVENTS. If the event does not have
   * to wait, an error of `send` is thrown too.
   */
  admit(send: () => void, done: EventAccepted, bytes = 0): void {
    if (this.waiting.size === 0 && this.takeTurn(bytes)) {
      send();
      done();
      return;
    }
    const { perSecond, waitingMax } = this.deps;
    if (this.waiting.size >= waitingMax) {
      mark("too many events wait in a burst");
      const what = `${waitingMax} user events wait to be sent already, at about ${Math.round(perSecond)} a second`;
      throw new SerfError("TOO_MANY_USER_EVENTS", what);
    }
    mark("an event waits in a burst");
    this.waiting.add({ send, done, bytes });
    this.awaitTurn();
  }

  /** Drops all waiting events, and calls the `done` of each with `reason`. */
  refuseWaiting(reason: SerfError): void {
    this.timer?.cancel();
    this.timer = undefined;
    const refused = [...this.waiting];
    this.waiting.clear();
    for (const { done } of refused) done(reason);
  }

  private takeTurn(bytes: number): boolean {
    if (this.bucket.waitMs() > 0 || !this.deps.hasRoom(bytes)) return false;
    this.bucket.take(1);
    return true;
  }

  private awaitTurn(): void {
    this.timer ??= this.host.timers.after(Math.max(batchMs, this.bucket.waitMs()), () => this.sendWaiting());
  }

  private sendWaiting(): void {
    this.timer = undefined;
    for (const event of this.waiting) {
      if (!this.takeTurn(event.bytes)) break;
      this.waiting.delete(event);
      event.done(failureOf(event.send));
    }
    if (this.waiting.size > 0) this.awaitTurn();
  }
}

/** Calls `send`. Returns the SerfError that it throws, or undefined if it succeeds. */
export function failureOf(send: () => void): SerfError | undefined {
  try {
    send();
    return undefined;
  } catch (error) {
    if (error instanceof SerfError) return error;
    throw error;
  }
}
