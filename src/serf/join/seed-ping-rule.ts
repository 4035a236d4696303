/** When a node joins the sender of a ping. That is how a restarted node finds members of which it knows nothing. */

import type { JoinState } from "../../base/cluster/join-state.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";

/** Seeds that restart together meet each other first. The seed pings of their cluster come within this time. */
const youngMs = 10_000;

/** With a key or a label, only the own cluster answers. Without, an address may have gone to another one. */
export function hasKeyOrLabel({ keyring, options }: Pick<Memberlist, "keyring" | "options">): boolean {
  return (keyring !== undefined && options.verifyOutgoing) || options.label !== "";
}

export interface PingedNode {
  readonly state: JoinState;
  readonly ageMs: number;
  /** Its addresses have led to itself, or it was given none. So others may have its address as their seed. */
  readonly mayBeSeed: boolean;
}

export interface ReceivedSeedPing {
  /** The ping has this node's name, so the sender lists it. Otherwise the sender only has the address as a seed. */
  readonly isByName: boolean;
  readonly isFromMember: boolean;
}

export function joinsSender(
  { state, ageMs, mayBeSeed }: PingedNode,
  { isByName, isFromMember }: ReceivedSeedPing,
): boolean {
  if (state === "joined") return mayBeSeed && ageMs < youngMs && !isFromMember;
  // A node on its way to other seeds may belong to another cluster, and only have got the address.
  return isByName || mayBeSeed || state === "searching";
}
