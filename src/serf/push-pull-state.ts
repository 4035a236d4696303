/** Serf's state in a push/pull: what this node sends, and how it merges the state of the other side. */

import { emptyBytes } from "../base/bytes.ts";
import type { WorkSlice } from "../base/limits/work-slice.ts";
import type { ReceivedEvents } from "./events/received-events.ts";
import type { ExchangeContext } from "./events/replay-cutoff.ts";
import type { SerfMembership } from "./members/serf-membership.ts";
import type { LeaveIntent } from "./messages.ts";
import type { PushPullMessage } from "./push-pull-message.ts";
import type { ReceivedQueries } from "./queries/received-queries.ts";

/** The modules whose state push/pulls exchange. */
export interface ExchangedState {
  readonly membership: SerfMembership;
  readonly events: ReceivedEvents;
  readonly queries: ReceivedQueries;
}

/** Returns this node's state. For the answer to a push/pull, `askedDigest` is the other side's event digest. */
export function localState(
  { membership, events, queries }: ExchangedState,
  join = false,
  askedDigest?: Uint8Array,
): PushPullMessage {
  return {
    kind: "push-pull",
    lamportTime: membership.clock.time,
    statusTimes: membership.statusTimes(),
    leftMembers: membership.withStatus("left").map(({ name }) => name),
    eventTime: events.clock.time,
    events: events.recent(askedDigest),
    queryTime: queries.clock.time,
    // A join does not ask for old events.
    eventSums: join || askedDigest !== undefined ? emptyBytes : events.digest(),
  };
}

/**
 * If `asker` is alone and is known to have left earlier, adds that leave to `state`, the answer to its join. A
 * restarted seed does not list members that have left, but knows their leave intents. The asker then recognizes its
 * former cluster, and refutes its leave at once.
 */
export function withLeaveOf(asker: PushPullMessage, state: PushPullMessage, members: SerfMembership): PushPullMessage {
  const [name = "", other] = asker.statusTimes.keys();
  const leaveTime = other === undefined ? members.heardLeaveTime(name) : undefined;
  if (leaveTime === undefined) return state;
  const statusTimes = new Map(state.statusTimes).set(name, Math.max(0, leaveTime - 1));
  return { ...state, statusTimes, leftMembers: [...state.leftMembers, name] };
}

/**
 * Merges the other side's state, and yields whenever the time slice is used up. The state is not gossiped, because
 * other members get it by their own push/pulls. The exception is a leave of a member that this node lists as alive:
 * `passOn` gossips it, so that the member can refute it. In HashiCorp Serf such a member stays "leaving".
 */
export function* mergeRemoteState(
  remote: PushPullMessage,
  { membership, events, queries }: ExchangedState,
  context: ExchangeContext,
  passOn: (intent: LeaveIntent) => void,
  slice: WorkSlice,
): Generator<void, void> {
  // Subtract 1, because a Lamport clock is one ahead of the newest message that it has seen.
  membership.clock.witness(remote.lamportTime - 1);
  queries.clock.witness(remote.queryTime - 1);
  yield* mergeStatuses(remote, membership, passOn, slice);
  yield* events.merge(remote, context, slice);
}

function* mergeStatuses(
  remote: PushPullMessage,
  membership: SerfMembership,
  passOn: (intent: LeaveIntent) => void,
  slice: WorkSlice,
): Generator<void, void> {
  // Leaves are merged first, before joins advance the clock. A push/pull does not carry the Lamport time of a leave, so
  // the leave gets the member's status time plus 1. If this node already knows the leave, 1 is not added. Otherwise two
  // nodes would raise the time at every exchange, until it passes the member's next join.
  const left = new Set<string>();
  for (const node of remote.leftMembers) {
    if (slice.shouldYield()) yield;
    if (left.has(node)) continue;
    left.add(node);
    const status = membership.member(node)?.status;
    const lamportTime = (remote.statusTimes.get(node) ?? 0) + (status === "left" ? 0 : 1);
    const intent = { kind: "leave", lamportTime, node, prune: false } as const;
    if (membership.receiveLeaveIntent(intent, { isInferred: true }) && status === "alive") passOn(intent);
  }
  for (const [node, lamportTime] of remote.statusTimes) {
    if (!left.has(node)) membership.receiveStatusTime(node, lamportTime);
    if (slice.shouldYield()) yield;
  }
}
