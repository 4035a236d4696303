import { utf8Length } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import type { Host } from "../../base/host.ts";
import type { SerfDeps } from "../deps.ts";
import { encodeSerfMessage, type UserEventMessage } from "../messages.ts";
import { type EventAccepted, EventPacer, failureOf } from "./event-pacer.ts";
import { HashicorpPeerSync } from "./hashicorp-peer-sync.ts";
import { type EventContent, LoneEvents } from "./lone-events.ts";
import { type EventSource, ReceivedEvents } from "./received-events.ts";

/**
 * The send rate is limited so that the event buffer covers this many seconds. A member that receives nothing for that
 * long can still get all events from the others.
 */
const silenceSeconds = 6;

export interface UserEventsDeps extends SerfDeps {
  /** Called when an event that was first reported only locally is sent, with the Lamport time that it has now. */
  renumbered(event: UserEventMessage): void;
}

/** Sends the user events of this node, and connects the modules that handle other members' events. */
export class UserEvents {
  readonly received: ReceivedEvents;
  readonly lone: LoneEvents;
  private readonly deps: UserEventsDeps;
  private readonly host: Host;
  private readonly hashicorpPeers: HashicorpPeerSync;
  private readonly pacer: EventPacer;

  constructor(deps: UserEventsDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    const { options, broadcasts, peerKinds, memberlist, report } = deps;
    const canPull = (name: string) => peerKinds.supportsPull(name);
    const pull = (done: () => void) => memberlist().exchangeState(canPull, done);
    const accepted = (event: UserEventMessage, source: EventSource) =>
      this.hashicorpPeers.recordReceived(event, source);
    this.received = new ReceivedEvents({ options, pull, accepted, report }, host);
    this.lone = new LoneEvents(deps, this.received, host);
    this.hashicorpPeers = new HashicorpPeerSync({ events: this.received, peerKinds, broadcasts, memberlist }, host);
    const { eventsPerSecond, eventBufferLength, eventsWaitingMax } = options;
    const isAlone = () => memberlist().aliveCount <= 1;
    const pace = {
      perSecond: Math.min(eventsPerSecond, eventBufferLength / silenceSeconds),
      waitingMax: eventsWaitingMax,
      hasRoom: (bytes: number) =>
        isAlone() || (!memberlist().isBackedUp && broadcasts.hasRoomForEvent(bytes) && this.hashicorpPeers.isReady),
    };
    this.pacer = new EventPacer(pace, host);
  }

  /**
   * Sends an event after any waiting events, and then calls `done`. Throws USER_EVENT_TOO_LARGE or
   * TOO_MANY_USER_EVENTS.
   */
  send(event: EventContent, done: EventAccepted): void {
    // An event that has to wait gets its Lamport time later.
    this.pacer.admit(() => this.sendNow(this.compose(event), false), done, this.check(event));
  }

  /** As `send`, for an event that this node's listener already has. `done` gets the errors. */
  sendReported(event: EventContent, done: EventAccepted): void {
    const error = failureOf(() =>
      this.pacer.admit(() => this.sendNow(this.compose(event), true), done, this.check(event)),
    );
    if (error !== undefined) done(error);
  }

  /** Returns the encoded length of an event. Throws USER_EVENT_TOO_LARGE. */
  check(event: EventContent): number {
    return this.encode(this.compose(event)).length;
  }

  /** Drops the events that wait to be sent, and passes `reason` to their callers. */
  refuseWaiting(reason: SerfError): void {
    this.pacer.refuseWaiting(reason);
  }

  stop(): void {
    this.received.stop();
    this.refuseWaiting(new SerfError("NOT_RUNNING", "the node was shut down before the event could be sent"));
    this.hashicorpPeers.stop();
  }

  /** Sends the event first and reports it to this node's own listener afterwards, because the network takes longer. */
  private sendNow(event: UserEventMessage, isReported: boolean): void {
    const { broadcasts, joining, renumbered } = this.deps;
    broadcasts.send(broadcasts.events, this.encode(event));
    if (!joining().hasJoined)
      this.lone.add({ ...event, payload: event.payload.slice(), atMs: this.host.clock.monotonicMs() });
    if (isReported) {
      this.received.addReported(event);
      renumbered(event);
    } else this.received.addOwn(event);
    this.hashicorpPeers.recordSent();
  }

  private compose({ name, payload, coalesce }: EventContent): UserEventMessage {
    return { kind: "user-event", lamportTime: this.received.clock.time, name, payload, coalesce };
  }

  private encode(event: UserEventMessage): Uint8Array {
    this.checkSize(utf8Length(event.name) + event.payload.length, "user event", "before");
    const message = encodeSerfMessage(event);
    this.checkSize(message.length, "encoded user event", "after");
    return message;
  }

  private checkSize(bytes: number, what: string, when: "before" | "after"): void {
    const { userEventBytesMax } = this.deps.options;
    if (bytes <= userEventBytesMax) return;
    const problem = `${what} exceeds configured limit of ${userEventBytesMax} bytes ${when} encoding`;
    throw new SerfError("USER_EVENT_TOO_LARGE", problem);
  }
}
