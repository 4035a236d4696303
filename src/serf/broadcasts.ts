import type { Host } from "../base/host.ts";
import { BroadcastQueue, type QueuedListener } from "../memberlist/gossip/broadcast-queue.ts";
import { LargeMessages, type LargeMessagesDeps } from "./large-messages.ts";
import type { SerfMember } from "./members/member.ts";

/** The hard limit on the length of the intent and query queues. The periodic `checkDepths` has its own limit. */
const lengthMax = 16_384;
/**
 * The limit on queued user events, because gossip cannot send more in time. A push/pull delivers dropped events to the
 * members that lack them.
 */
const eventsMax = 1_024;

export interface BroadcastsOptions extends LargeMessagesDeps {
  nodeCount(): number;
  /** Whether this node's next broadcast is also sent directly to the members, and does not only wait in its queue. */
  sendsDirectly(): boolean;
  readonly retransmitMult: number;
  /** While true, user events stay in their queue: see `LoneEvents`. */
  withholdsEvents?(): boolean;
}

/**
 * The messages that Serf gossips, in three queues. Intents are sent before queries, and queries before user events, so
 * that a burst of events does not delay leaves. Messages that are too large for a packet go over streams.
 */
export class Broadcasts {
  readonly intents: BroadcastQueue;
  readonly queries: BroadcastQueue;
  readonly events: BroadcastQueue;
  private readonly inOrder: readonly BroadcastQueue[];
  private readonly large: LargeMessages;
  private readonly options: BroadcastsOptions;
  private readonly host: Host;

  constructor(options: BroadcastsOptions, host: Host) {
    this.options = options;
    const createQueue = (max: number) =>
      new BroadcastQueue({ ...options, nodeCount: () => options.nodeCount(), lengthMax: max });
    this.intents = createQueue(lengthMax);
    this.queries = createQueue(lengthMax);
    this.events = createQueue(eventsMax);
    this.inOrder = [this.intents, this.queries, this.events];
    this.large = new LargeMessages(options, host);
    this.host = host;
  }

  /** Calls `listener` for each broadcast that is queued, of any kind. */
  whenQueued(listener: QueuedListener): void {
    for (const queue of this.inOrder) queue.whenQueued(listener);
  }

  /** Whether one more event of this node can be sent: directly, or through the queue without overflowing it. */
  hasRoomForEvent(bytes: number): boolean {
    if (this.large.isLarge(bytes)) return this.large.hasRoom(bytes);
    return this.options.sendsDirectly() || this.events.length < eventsMax;
  }

  /** Whether the message is too large for a packet. It then goes to each member over a stream. */
  isLarge(message: Uint8Array): boolean {
    return this.large.isLarge(message.length);
  }

  /** Throws TOO_MANY_LARGE_MESSAGES if a message of this length cannot be sent now. */
  checkRoom(bytes: number): void {
    this.large.checkRoom(bytes);
  }

  /** Sends a message of this node to all members. */
  send(queue: BroadcastQueue, message: Uint8Array): void {
    if (this.large.isLarge(message.length)) this.large.send(message);
    // The origin "everywhere" keeps a withheld event from being sent directly to all members. Even before this node has
    // joined, gossip can add a member to its list.
    else if (this.isWithheld(queue)) queue.queue({ message, origin: "everywhere" });
    else queue.queue({ message });
  }

  /** Sends a large message again, but only to those of `members` for which no other large message is pending. */
  sendLargeAgain(members: readonly SerfMember[], message: Uint8Array): void {
    const idle = members.filter((member) => this.large.backlogOf(member) === 0);
    this.large.send(message, idle);
  }

  /** Gossips a message of another node, unless it is large: the sender itself delivers those to each member. */
  passOn(queue: BroadcastQueue, message: Uint8Array): void {
    if (!this.large.isLarge(message.length))
      queue.queue({ message, origin: "elsewhere", isAboutMember: queue === this.intents });
  }

  /** Calls `done` when all large messages are delivered, or their receivers hang: see `LargeMessages.drain`. */
  drain(done: () => void): void {
    this.large.drain(done);
  }

  stop(): void {
    this.large.stop();
  }

  /** Returns messages for one packet of at most `bytesMax`. Each message counts as its length plus `overheadBytes`. */
  take(overheadBytes: number, bytesMax: number): Uint8Array[] {
    const messages: Uint8Array[] = [];
    let bytesLeft = bytesMax;
    for (const queue of this.inOrder) {
      if (queue.length === 0 || this.isWithheld(queue)) continue;
      for (const message of queue.take(overheadBytes, bytesLeft)) {
        bytesLeft -= overheadBytes + message.length;
        this.host.metrics.sample("serf.msgs.sent", message.length);
        messages.push(message);
      }
    }
    return messages;
  }

  /** Measures the queues, logs a warning for long ones, and drops messages beyond the limit. */
  checkDepths(depthWarning: number, depthMax: number): void {
    this.checkDepth("Intent", this.intents, depthWarning, depthMax);
    this.checkDepth("Event", this.events, depthWarning, depthMax);
    this.checkDepth("Query", this.queries, depthWarning, depthMax);
  }

  private checkDepth(name: string, queue: BroadcastQueue, depthWarning: number, depthMax: number): void {
    const depth = queue.length;
    this.host.metrics.sample(`serf.queue.${name}`, depth);
    if (depth >= depthWarning) this.host.logger.log("WARN", `serf: ${name} queue depth: ${depth}`);
    if (depth > depthMax) {
      this.host.logger.log(
        "WARN",
        `serf: ${name} queue depth (${depth}) exceeds limit (${depthMax}), dropping messages!`,
      );
      queue.prune(depthMax);
    }
  }

  private isWithheld(queue: BroadcastQueue): boolean {
    return queue === this.events && this.options.withholdsEvents?.() === true;
  }
}
