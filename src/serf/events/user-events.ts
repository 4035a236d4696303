import { utf8Length } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import type { Host } from "../../base/host.ts";
import type { SerfDeps } from "../deps.ts";
import { encodeSerfMessage, type UserEventMessage } from "../messages.ts";
import { type EventAccepted, EventPacer } from "./event-pacer.ts";
import { HashicorpPeerSync } from "./hashicorp-peer-sync.ts";
import { type EventSource, ReceivedEvents } from "./received-events.ts";

/** A member that receives nothing for this time can still get all events, because the others remember them. */
const silenceSeconds = 6;

/** Sends the user events of this node, and connects the modules for those of others. */
export class UserEvents {
  readonly received: ReceivedEvents;
  private readonly deps: SerfDeps;
  private readonly hashicorpPeers: HashicorpPeerSync;
  private readonly pacer: EventPacer;

  constructor(deps: SerfDeps, host: Host) {
    this.deps = deps;
    const { options, broadcasts, peerKinds, memberlist, report } = deps;
    const canPull = (name: string) => peerKinds.supportsPull(name);
    const pull = (done: () => void) => memberlist().exchangeState(canPull, done);
    const accepted = (event: UserEventMessage, source: EventSource) => this.hashicorpPeers.noteReceived(event, source);
    this.received = new ReceivedEvents({ options, pull, accepted, report }, host);
    this.hashicorpPeers = new HashicorpPeerSync({ events: this.received, peerKinds, broadcasts, memberlist }, host);
    const { eventsPerSecond, eventBufferLength, eventsWaitingMax } = options;
    const isAlone = () => memberlist().aliveCount <= 1;
    const pace = {
      perSecond: Math.min(eventsPerSecond, eventBufferLength / silenceSeconds),
      waitingMax: eventsWaitingMax,
      hasRoom: (bytes: number) => isAlone() || (broadcasts.hasRoomForEvent(bytes) && this.hashicorpPeers.isReady),
    };
    this.pacer = new EventPacer(pace, host);
  }

  /**
   * Sends an event when its turn has come, at once if none waits, and then calls `done`. Throws USER_EVENT_TOO_LARGE
   * or TOO_MANY_USER_EVENTS.
   */
  send(name: string, payload: Uint8Array, coalesce: boolean, done: EventAccepted): void {
    const bytes = this.check(name, payload, coalesce);
    // An event that has to wait gets its Lamport time later.
    this.pacer.admit(() => this.sendNow(this.compose(name, payload, coalesce)), done, bytes);
  }

  /** Returns the encoded length of an event. Throws USER_EVENT_TOO_LARGE. */
  check(name: string, payload: Uint8Array, coalesce: boolean): number {
    return this.encode(this.compose(name, payload, coalesce)).length;
  }

  /** Reports the reason to all callers whose events wait. */
  refuseWaiting(reason: SerfError): void {
    this.pacer.refuseWaiting(reason);
  }

  stop(): void {
    this.received.stop();
    this.refuseWaiting(new SerfError("NOT_RUNNING", "the node was shut down before the event could be sent"));
    this.hashicorpPeers.stop();
  }

  /** The other members get the event before this node's own listener, because their way is longer. */
  private sendNow(event: UserEventMessage): void {
    const { broadcasts } = this.deps;
    const message = this.encode(event);
    broadcasts.send(broadcasts.events, message);
    this.received.addOwn(event);
    this.hashicorpPeers.noteSent();
  }

  private compose(name: string, payload: Uint8Array, coalesce: boolean): UserEventMessage {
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
