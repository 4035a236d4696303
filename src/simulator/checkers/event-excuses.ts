/** The only reasons for which a node may lack a user event at the end of a scenario. */

import type { SimulatedNode } from "../simulated-node.ts";
import { readClocks } from "./snapshots.ts";

/**
 * Events this close to the end of the buffer are not checked. Nodes can discard them before a push/pull delivers them.
 */
const marginTimes = 112;
/** Each push/pull carries the events of this number of Lamport times, also if the other side did not ask for them. */
const pushedTimes = 512;
/** Each node on the way of an event rounds its age up to a whole millisecond. */
const roundingMs = 10;

/** A user event that its sender has accepted. */
export interface AcceptedEvent {
  readonly name: string;
  readonly sender: SimulatedNode;
  readonly atMs: number;
  /** The sender was looking for its cluster. It has to keep the event, and send it when it joins. */
  readonly isKept: boolean;
}

/** An accepted event, and another node that was running then. */
export interface Delivery {
  readonly event: AcceptedEvent;
  readonly receiver: SimulatedNode;
  /** Both were in one cluster when the event was sent. */
  isToMember: boolean;
  /** The sender listed the receiver as alive, sends to all members itself, and no packet could be lost. */
  readonly isDirect: boolean;
}

/** The facts of the run that an excuse can rest on. */
export interface Circumstances {
  /** The Lamport time of the event, and the highest of all events. */
  readonly time: number;
  readonly newestTime: number;
  /** The highest Lamport time of all events when the receiver got its first push/pull. */
  readonly timeAtFirstExchange: number;
  /** A running node has reported the event, or its sender shut down right after it had sent it directly. */
  readonly hasSurvived: boolean;
  /** The time that clocks have gained or lost since the receiver's start. */
  readonly driftMs: number;
  readonly areAgesOmitted: boolean;
}

/** Returns undefined if the delivery is required. */
export function excuseOf(
  { event, receiver, isToMember, isDirect }: Delivery,
  facts: Circumstances,
): string | undefined {
  const { time, newestTime } = facts;
  // A join with replay is not enough: the first push/pull can be one that another node begins.
  const replays = receiver.serf.options.replayOnRejoin;
  if (!receiver.isUp) return "the receiver stopped";
  if (!facts.hasSurvived) return "all nodes that had the event stopped";
  if (time < newestTime - receiver.serf.options.eventBufferLength + marginTimes) return "older than the event buffer";
  if (!isToMember && !replays) return "sent before the receiver joined, without replay";
  if (!event.isKept && time <= snapshotTimeOf(receiver)) return "not newer than the receiver's snapshot";
  const isBehind = !event.isKept && time <= facts.timeAtFirstExchange;
  if (isBehind && time < newestTime - pushedTimes + marginTimes) return "512 Lamport times before the receiver's join";
  if (replays || (isDirect && !isBehind)) return undefined;
  if (event.atMs - receiver.startedMs <= roundingMs + facts.driftMs) return "within the clocks' error of a start";
  if (isBehind && facts.areAgesOmitted && !isDirect) return "without an age, and older than the receiver's join";
  return undefined;
}

const snapshotTimes = new WeakMap<SimulatedNode, number>();

function snapshotTimeOf(node: SimulatedNode): number {
  const time = snapshotTimes.get(node) ?? readClocks(node.formerSnapshot)?.eventClock ?? 0;
  snapshotTimes.set(node, time);
  return time;
}
