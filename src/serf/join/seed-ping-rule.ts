/** When a node joins the sender of a ping. That is how a restarted node finds members of which it knows nothing. */

import type { JoinState } from "../../base/cluster/join-state.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";

/**
 * For this time after its start, a seed joins senders of pings even if it has already joined. Seeds that restart
 * together meet each other first, and the seed pings of their cluster come within this time.
 */
const youngMs = 10_000;

/** Whether only nodes of this cluster can answer. Without a key or label, an address may lead to another cluster. */
export function hasKeyOrLabel({ keyring, options }: Pick<Memberlist, "keyring" | "options">): boolean {
  return (keyring !== undefined && options.verifyOutgoing) || options.label !== "";
}

export interface PingedNode {
  readonly state: JoinState;
  readonly ageMs: number;
  /** True if the node's join addresses led to itself, or it has none. Others may then use it as their seed. */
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
  // A node that is still trying other seeds ignores a ping without its name. It may belong to another cluster, and only
  // have taken over the address of a former seed.
  return isByName || mayBeSeed || state === "searching";
}
