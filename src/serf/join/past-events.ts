/** Decides which user events of a push/pull are from before this node's time, and must not run its handlers. */

import type { Horizon } from "../events/received-events.ts";
import type { PushPullMessage } from "../push-pull-message.ts";

/** A join that this node has begun. */
export interface OwnJoin {
  readonly replay: boolean;
  readonly beganMs: number;
  /** The node had met no member when the join began. */
  readonly isNewcomer: boolean;
}

export interface MergingNode {
  readonly name: string;
  readonly startedMs: number;
  readonly hasJoined: boolean;
  /** Whether a first push/pull that another node begins replays old events. */
  readonly replays: boolean;
}

/** `own` is undefined for a push/pull that another node began, a regular one, and a reconnect. */
export function decideHorizon(node: MergingNode, remote: PushPullMessage, own: OwnJoin | undefined): Horizon {
  if (own?.replay ?? (!node.hasJoined && node.replays)) return { sinceMs: Number.NEGATIVE_INFINITY };
  const lamportTime = remote.eventTime;
  if (!node.hasJoined) return { sinceMs: own?.beganMs ?? node.startedMs, lamportTime, skipsAll: own !== undefined };
  // A member loses no event by a join. Only if it meets another cluster, it takes events without an age for old.
  const meetsStrangers = own !== undefined && (own.isNewcomer || !remote.statusTimes.has(node.name));
  const lacksAges = meetsStrangers && remote.events.some(({ items }) => items.some(({ ageMs }) => ageMs === undefined));
  return lacksAges ? { lamportTime } : {};
}
