/** The only reasons for which a node may lack a user event at the end of a scenario. */

import { heldEventsMs } from "../../base/cluster/join-state.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { EventTimes } from "./event-times.ts";

/**
 * Events this close to the end of the buffer are not checked. Nodes can discard them before a push/pull delivers them.
 */
const marginTimes = 112;
/** Each push/pull carries the events of this number of Lamport times, also if the other side did not ask for them. */
const pushedTimes = 512;
/** Each node on the way of an event rounds its age up to a whole millisecond. */
const roundingMs = 10;
/** Gossip repeats an event for about this time, also to the successor of the process that got it. */
const repeatMs = 1_000;
/** It repeats a burst of this number of Lamport times for up to two minutes. */
const burst = { times: 32, repeatMs: 120_000 };

/** A user event that its sender has accepted. */
export interface AcceptedEvent {
  readonly name: string;
  readonly sender: SimulatedNode;
  readonly atMs: number;
  /** The sender had a cluster, but had not met it yet. It has to keep the event, and send it when it joins. */
  isKept: boolean;
}

/** An accepted event, and another node that was running then. */
export interface Delivery {
  readonly event: AcceptedEvent;
  readonly receiver: SimulatedNode;
  /** Both were in one cluster when the event was sent. */
  isToMember: boolean;
  /** The sender listed the receiver as alive, sends to all members itself, and no packet could be lost or held up. */
  isDirect: boolean;
  /** It was required by its deadline, whatever happens later. */
  wasDue?: boolean;
}

/** A node's first push/pull. */
export interface FirstExchange {
  readonly atMs: number;
  /** The highest Lamport time of all events then. */
  readonly time: number;
  /** The highest Lamport time that each of the members it listed then had seen. One of them was the other side. */
  readonly commonTime: number;
}

/** The facts of the run that an excuse can rest on. */
export interface Circumstances {
  /** The Lamport time of the event. Infinity while its sender keeps it. */
  readonly time: number;
  readonly times: EventTimes;
  readonly senderMet: FirstExchange | undefined;
  readonly receiverMet: FirstExchange | undefined;
  /** A running node has reported the event, or its sender shut down right after it had sent it directly. */
  readonly hasSurvived: boolean;
  /** The time that clocks have gained or lost since the receiver's start. */
  readonly driftMs: number;
  readonly areAgesOmitted: boolean;
}

/** Returns undefined if the delivery is required. */
export function excuseOf(delivery: Delivery, facts: Circumstances): string | undefined {
  const { event, receiver } = delivery;
  const { receiverMet, senderMet, time, times } = facts;
  const newestTime = times.newest;
  if (delivery.wasDue) return undefined;
  if (!receiver.isUp) return "the receiver stopped, and no deadline applied";
  if (!facts.hasSurvived) return "all nodes that had the event stopped";
  if (event.isKept && senderMet !== undefined && senderMet.atMs - event.atMs >= heldEventsMs)
    return "kept for too long";
  if (time < newestTime - receiver.serf.options.eventBufferLength + marginTimes) return "older than the event buffer";
  // A kept event gets its time from the member that the sender meets first, which may have restarted too.
  const restoredTime = times.restoredAt(receiver);
  const mayBeBehind = !event.isKept || (senderMet?.commonTime ?? 0) < restoredTime;
  if (mayBeBehind && time <= restoredTime) return "not newer than the receiver's snapshot";
  if (time <= (receiverMet?.time ?? 0) && time < newestTime - pushedTimes + marginTimes)
    return "before the Lamport time of the receiver's join, and 512 times old";
  // A join with replay is not enough: the first push/pull can be one that another node begins.
  return receiver.serf.options.replayOnRejoin ? undefined : whyTakenForOld(delivery, facts);
}

/** Without replay, a node must tell new events from old ones. Returns the reason if it cannot. */
function whyTakenForOld({ event, receiver, isToMember, isDirect }: Delivery, facts: Circumstances): string | undefined {
  if (!isToMember) return "sent before the receiver joined, without replay";
  const { atMs = 0, time = 0 } = facts.receiverMet ?? {};
  const errorEndMs = receiver.startedMs + roundingMs + facts.driftMs;
  if (isDirect && facts.time > time) return undefined;
  // In a burst, an event is sent long after it was accepted.
  if (event.atMs <= errorEndMs && facts.time <= facts.times.newestUntil(errorEndMs))
    return "within the clocks' error of the receiver's start";
  // A node tries several addresses at once, and each answer can show a later clock than the first.
  const joinTime = facts.times.newestUntil(atMs + receiver.serf.memberlist.options.streamTimeoutMs);
  if (!facts.areAgesOmitted || facts.time > joinTime) return undefined;
  // Gossip is new if it comes before the first push/pull, and after the repeats of earlier events.
  const repeatsEndMs = receiver.startedMs + repeatMs + facts.driftMs;
  const isAfterRepeats = event.atMs > repeatsEndMs && facts.time > facts.times.newestUntil(repeatsEndMs);
  const isInBurst = time - facts.times.newestUntil(receiver.startedMs - burst.repeatMs) >= burst.times;
  if (isDirect && event.atMs < atMs && isAfterRepeats && !isInBurst) return undefined;
  return "without an age, and before the Lamport time of the receiver's join";
}
