/** When a node joins the sender of a ping. That is how a restarted node finds members of which it knows nothing. */

import type { JoinState } from "../../base/cluster/join-state.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";

/** Seeds that restart together meet each other first. The knocks of their cluster come within this time. */
const youngMs = 10_000;

/** With a key or a label, only the own cluster answers. Without, an address may have gone to another one. */
export function isClosed({ keyring, options }: Pick<Memberlist, "keyring" | "options">): boolean {
  return (keyring !== undefined && options.verifyOutgoing) || options.label !== "";
}

export interface KnockedNode {
  readonly state: JoinState;
  readonly ageMs: number;
  /** Its addresses have led to itself, or it was given none. So others may have its address as their seed. */
  readonly mayBeSeed: boolean;
}

export interface ReceivedKnock {
  /** The ping has this node's name, so the sender lists it. Otherwise the sender only has the address as a seed. */
  readonly isByName: boolean;
  readonly isFromMember: boolean;
}

export function joinsKnocker(
  { state, ageMs, mayBeSeed }: KnockedNode,
  { isByName, isFromMember }: ReceivedKnock,
): boolean {
  if (state === "joined") return mayBeSeed && ageMs < youngMs && !isFromMember;
  // A node on its way to other seeds may belong to another cluster, and only have got the address.
  return isByName || mayBeSeed || state === "searching";
}
