/**
 * The callbacks that the layer above the memberlist, such as Serf, implements. They are called synchronously. They must
 * not call methods that change the memberlist, unless their documentation allows it.
 */

import type { Endpoint } from "../base/address.ts";
import type { NodeStateRecord } from "../wire/messages.ts";
import type { QueuedListener } from "./gossip/broadcast-queue.ts";
import type { Member } from "./members/member.ts";

/** The messages and data of the layer above. */
export interface UserDataDelegate {
  /** Returns this node's metadata, which other nodes see as `Member.meta`. It has at most `bytesMax` bytes. */
  nodeMeta(bytesMax: number): Uint8Array;
  /** A user message arrived by packet or stream. This method may keep the bytes, and may queue broadcasts. */
  receiveUserMessage(message: Uint8Array): void;
  /** Returns broadcasts for a packet. They total at most `bytesMax`, counting `overheadBytes` extra for each. */
  takeBroadcasts(overheadBytes: number, bytesMax: number): readonly Uint8Array[];
  /** Sets a listener for the broadcasts that `takeBroadcasts` will return: see `BroadcastQueue.whenQueued`. */
  whenQueued?(listener: QueuedListener): void;
  /** Returns the data to send in a push/pull. If the other node began the push/pull, `received` is that node's data. */
  localState(join: boolean, received?: Uint8Array): Uint8Array;
  /** @internal Called before the members of a push/pull are merged. */
  notePeers?(peers: readonly NodeStateRecord[]): void;
  /** Merges the data of the other side of a push/pull. It may queue broadcasts. */
  mergeRemoteState(state: Uint8Array, join: boolean): void;
  /**
   * Merges large data in steps. If this method is defined, it is called instead of `mergeRemoteState`. The memberlist
   * calls `next` until the iterator is done, and handles packets in between.
   */
  mergeInSlices?(state: Uint8Array, join: boolean): Iterator<unknown>;
}

/** Called after a change of the member list. */
export interface MemberDelegate {
  /** A member joined or came back. The first call is for this node itself. */
  memberJoined(member: Member): void;
  /** The member died or left: see `member.state`. */
  memberLeft(member: Member): void;
  /**
   * The member's meta changed. As in HashiCorp's memberlist, a new address is reported as a join, and a change of only
   * the protocol versions is not reported.
   */
  memberUpdated(member: Member): void;
}

/** Called when two nodes claim one name. */
export interface ConflictDelegate {
  /** The node `other` claims the name of the member `existing`. `existing` keeps the name. */
  nameConflict(existing: Member, other: Member): void;
}

/** Can refuse a join. */
export interface MergeDelegate {
  /** Called before the nodes of a join are merged. Return a reason to refuse all of these nodes. */
  refuseMerge(peers: readonly Member[]): string | undefined;
}

/** Can refuse a member. */
export interface AliveDelegate {
  /** Called for each alive message. To have the message ignored, return a reason, which is logged. */
  refuseAlive(peer: Member): string | undefined;
}

/** Adds data to acks, and measures round trips. */
export interface PingDelegate {
  /** Returns the data that this node attaches to its ack of a ping. */
  ackPayload(): Uint8Array;
  /** A direct ping was answered. `payload` is from the other node's `ackPayload`. */
  pingCompleted(member: Member, roundTripMs: number, payload: Uint8Array): void;
}

/** The callbacks through which a memberlist works with the layer above it, such as Serf. All are optional. */
export interface Delegates {
  readonly userData?: UserDataDelegate;
  readonly members?: MemberDelegate;
  /** @internal Whether a member has announced a restart. Its failure then does not count as flapping. */
  readonly isRestarting?: (name: string) => boolean;
  /** @internal Whether the member with this meta is a program: an application attached to the agent on its machine. */
  readonly isProgram?: (meta: Uint8Array) => boolean;
  readonly conflict?: ConflictDelegate;
  readonly merge?: MergeDelegate;
  readonly alive?: AliveDelegate;
  readonly ping?: PingDelegate;
  /** @internal Called for a ping that names this node (`isByName`) or names no node. The callback may begin a join. */
  readonly pinged?: (sender: Endpoint & { readonly name: string }, isByName: boolean) => void;
}
