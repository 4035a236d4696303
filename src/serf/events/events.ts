import type { SerfMember } from "../members/member.ts";

/** The changes of a member: it joined, left, failed, changed its tags, or was removed from the list. */
export const memberEventKinds = [
  "member-join",
  "member-leave",
  "member-failed",
  "member-update",
  "member-reap",
] as const;
/** One of `memberEventKinds`. */
export type MemberEventKind = (typeof memberEventKinds)[number];

/** An event that reports the same kind of change for one or several members. */
export interface MemberEvent {
  readonly kind: MemberEventKind;
  /** The members that have changed: at least one, and several only after coalescing. */
  readonly members: readonly SerfMember[];
}

/** An event that a member sent to all members with `userEvent`. */
export interface UserEvent {
  readonly kind: "user";
  readonly lamportTime: number;
  readonly name: string;
  readonly payload: Uint8Array;
  /** False: a coalescer must report every event of this name, not only the newest. */
  readonly coalesce: boolean;
}

/** A query that a member has sent, and whose filters select this node. */
export interface QueryEvent {
  readonly kind: "query";
  readonly lamportTime: number;
  readonly name: string;
  readonly payload: Uint8Array;
  /** The name of the member that sent the query. */
  readonly sourceNode: string;
  /** How long after its arrival the query can still be answered. */
  readonly timeoutMs: number;
  /** Sends the only answer. Throws RESPONSE_TOO_LARGE, or QUERY_CLOSED after an answer or when the time is up. */
  respond(payload: Uint8Array | string): void;
}

/** The events that a Serf node reports to its listener. */
export type SerfEvent = MemberEvent | UserEvent | QueryEvent;
