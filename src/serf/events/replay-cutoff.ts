/**
 * The rule for old user events: those from before this node's time in the cluster, which must not run its handlers.
 *
 * A restarted agent counts as new, and skips the events between its start and its join, after `force-leave -prune` of
 * it, or if it had left and first meets a restarted seed that is still alone. The same holds after `serf join` on an
 * agent that is listed as failed or left, and if the join takes more than 10 seconds and finds only members of the
 * snapshot at new addresses.
 *
 * A member that starts during a burst of events, and first meets another restarted member, can run the cluster's first
 * 32 events again. Neither knows which are old.
 */

import type { PushPullMessage } from "../push-pull-message.ts";

/** Gossip repeats an event for about this time, also to a process that has replaced the one that got it. */
const repeatMs = 1_000;
/** Repeats that span this number of Lamport times are of a burst, which gossip repeats for much longer. */
const burstTimes = 32;
/** Gossip this far behind the members' clock is the backlog of a burst. On a full link, it can come after any pause. */
const backlogTimes = 256;
/** Gossip repeats a large burst for up to this time. */
const burstRepeatMs = 120_000;
/** Gossip that was on its way during the first push/pull has arrived after this time. */
const inFlightMs = 5_000;

/** Where this node's time in the cluster begins. All times in milliseconds are of its monotonic clock. */
export interface ReplayCutoff {
  /** A former process of this node has reported the events up to this Lamport time. */
  readonly restoredTime: number;
  /** For events with an age. */
  readonly sinceMs: number;
  /** For all others. It also hides new events of a member whose clock is behind, until a push/pull has their age. */
  readonly sinceTime: number;
  /** `sinceTime` of the first member, which knew this node. Later answers to its join hide no gossip from this time on. */
  readonly listedTime?: number;
  /** The newest event that a later member knew from before the start. The first one may have restarted too. */
  readonly historyTime?: number;
  /**
   * The members that this node has met know no event, so they may have restarted with it. Until this time, gossip far
   * ahead of its clock counts as a burst from before the start. A push/pull with the true ages ends the doubt.
   */
  readonly blindUntilMs?: number;
  /** Such a burst has come. Its first events come last and are not far ahead, so all gossip counts as a part of it. */
  readonly hasSeenBurst?: boolean;
  /** The members send no ages, and knew this node before its restart. What they gossip to it in this period is new. */
  readonly gossip?: {
    readonly fromMs: number;
    readonly untilMs: number;
    /** The Lamport times of the events that came earlier. */
    readonly repeats?: { readonly oldest: number; readonly newest: number };
  };
  /** The first member had ages, which are better evidence. This becomes `gossip` if a later one has none. */
  readonly reserve?: NonNullable<ReplayCutoff["gossip"]>;
  /** This node has joined another cluster, whose history reaches further back than its answer. */
  readonly strangers?: { readonly beforeTime: number; readonly beforeMs: number };
}

/** No event is old. */
export const noCutoff: ReplayCutoff = { restoredTime: 0, sinceMs: Number.NEGATIVE_INFINITY, sinceTime: 0 };

/** What is known about when an event was sent. HashiCorp Serf and serf-ts before 0.3.0 send no ages. */
export type Sighting = { readonly lamportTime: number } /** `clockTime`: what the event clock of this node shows. */ & (
  | { readonly by: "gossip"; readonly arrivedMs: number; readonly clockTime?: number }
  /** "introduction": see `isIntroduction`. */
  | { readonly by: "push-pull" | "introduction"; readonly sentAtMs: number | undefined }
);

export function isOld(event: Sighting, cutoff: ReplayCutoff): boolean {
  const { restoredTime, sinceMs, sinceTime, listedTime = sinceTime, historyTime = 0, gossip, strangers } = cutoff;
  const { lamportTime } = event;
  if (lamportTime <= restoredTime || event.by === "introduction") return true;
  if (event.by === "gossip") {
    const isAhead = lamportTime >= (event.clockTime ?? lamportTime) + burstTimes;
    if ((isAhead || cutoff.hasSeenBurst) && event.arrivedMs < (cutoff.blindUntilMs ?? 0)) return true;
    if (lamportTime <= historyTime - backlogTimes) return true;
    const isFresh = gossip !== undefined && event.arrivedMs >= gossip.fromMs && event.arrivedMs <= gossip.untilMs;
    const repeatedTime = Math.max(gossip?.repeats?.newest ?? 0, sinceTime - backlogTimes);
    return lamportTime < sinceTime && !((isFresh || lamportTime >= listedTime) && lamportTime > repeatedTime);
  }
  if (event.sentAtMs === undefined) return lamportTime < sinceTime;
  const isOfStrangers = strangers !== undefined && lamportTime < strangers.beforeTime;
  return event.sentAtMs < (isOfStrangers ? strangers.beforeMs : sinceMs);
}

/**
 * Returns the replay cutoff after gossip has brought an old event. After a burst, repeats go on until there is a pause.
 */
export function recordRepeat(cutoff: ReplayCutoff, lamportTime: number, arrivedMs: number): ReplayCutoff {
  const { blindUntilMs = 0, gossip } = cutoff;
  if (arrivedMs < blindUntilMs && lamportTime > burstTimes) {
    const isOfBurst = lamportTime > Math.max(cutoff.restoredTime, cutoff.sinceTime);
    return { ...cutoff, blindUntilMs: arrivedMs + burstRepeatMs, ...(isOfBurst && { hasSeenBurst: true }) };
  }
  if (gossip === undefined || arrivedMs >= gossip.fromMs) return cutoff;
  const { oldest = lamportTime, newest = lamportTime } = gossip.repeats ?? {};
  const repeats = { oldest: Math.min(oldest, lamportTime), newest: Math.max(newest, lamportTime) };
  const isBurst = repeats.newest - repeats.oldest >= burstTimes;
  const fromMs = isBurst ? Math.max(gossip.fromMs, arrivedMs + repeatMs) : gossip.fromMs;
  return { ...cutoff, gossip: { ...gossip, fromMs, repeats } };
}

/** A join that this node has begun. */
export interface OwnJoin {
  readonly replay: boolean;
  readonly beganMs: number;
  /** The node had met no member when the join began. */
  readonly isNewcomer: boolean;
  /** An operator or the program has asked for it, and not as a part of the start. So it may lead to any cluster. */
  readonly isCommand?: boolean;
}

/** The circumstances of a push/pull. */
export interface Meeting {
  /** This node has met no member before. */
  readonly isFirst: boolean;
  /** The user has asked for old events. */
  readonly replay: boolean;
  /** How the other side lists this node's name. */
  readonly listing: "living" | "gone" | "none";
  /** A former process of this node was in that cluster. The other side may have restarted too, or not have heard of it. */
  readonly wasMember?: boolean;
  /** Undefined for a push/pull that another node began, a regular one, and a reconnect. */
  readonly own: Omit<OwnJoin, "replay"> | undefined;
  /** The Lamport times of the events that gossip brought before the first push/pull, in their order. */
  readonly earlyTimes?: readonly number[];
  /** This node, or one that it had met, finds its former cluster only now. That one's event clock shows this time. */
  readonly returnTime?: number | undefined;
  readonly startedMs: number;
  readonly nowMs: number;
}

/**
 * Whether the push/pull answers a join of members that did not know this node. All its events are old. Their ages alone
 * do not show that, because they lack the time that the answer took.
 */
export function isIntroduction(meeting: Meeting): boolean {
  const { isFirst, listing, own, replay } = meeting;
  return own !== undefined && !replay && listing === "none" && (isFirst ? entersAnew(meeting) : !own.isNewcomer);
}

/** Whether the node's time in this cluster begins with its join, and not with its start. */
function entersAnew({ listing, own, wasMember }: Meeting): boolean {
  return own?.isCommand ? listing !== "living" : listing === "none" && !wasMember;
}

export function allHaveAges(events: PushPullMessage["events"]): boolean {
  return events.every(({ items }) => items.every(({ ageMs }) => ageMs !== undefined));
}

/** Returns the replay cutoff for the events of this push/pull, and for later ones. */
export function moveCutoff(
  before: ReplayCutoff,
  meeting: Meeting,
  { eventTime, events }: Pick<PushPullMessage, "eventTime" | "events">,
): ReplayCutoff {
  const { isFirst, listing, own, replay, returnTime } = meeting;
  if (replay) return { ...noCutoff, restoredTime: before.restoredTime, sinceTime: before.sinceTime };
  const hasAges = allHaveAges(events);
  const { reserve, blindUntilMs, ...moved } = isFirst ? firstCutoff(before, meeting, eventTime) : before;
  const historyTime = findHistoryTime(meeting, events);
  const cutoff = {
    ...moved,
    ...(blindUntilMs !== undefined && eventTime <= 1 && { blindUntilMs }),
    ...(reserve && (hasAges ? { reserve } : { gossip: reserve })),
    ...(historyTime > Math.max(moved.sinceTime, moved.historyTime ?? 0, backlogTimes) && { historyTime }),
  };
  if (isFirst) return cutoff;
  if (returnTime !== undefined) return { ...cutoff, sinceTime: Math.max(cutoff.sinceTime, returnTime) };
  // A member loses no event of its own cluster by a join.
  if (own === undefined || (listing !== "none" && !own.isNewcomer)) return cutoff;
  if (!hasAges) {
    const { listedTime = cutoff.sinceTime, ...others } = cutoff;
    const isOwnCluster = listing === "living" && cutoff.gossip !== undefined;
    return { ...others, sinceTime: Math.max(cutoff.sinceTime, eventTime), ...(isOwnCluster && { listedTime }) };
  }
  const [oldest] = events;
  return oldest ? { ...cutoff, strangers: { beforeTime: oldest.time, beforeMs: own.beganMs } } : cutoff;
}

/** The highest Lamport time of the events from before this node's start, while gossip may still repeat them. */
function findHistoryTime({ nowMs, startedMs }: Meeting, events: PushPullMessage["events"]): number {
  if (nowMs - startedMs > burstRepeatMs) return 0;
  const old = events.filter(({ items }) => items.some(({ ageMs = 0 }) => nowMs - ageMs < startedMs));
  return old.reduce((newest, { time }) => Math.max(newest, time), 0);
}

function firstCutoff({ restoredTime, sinceTime }: ReplayCutoff, meeting: Meeting, eventTime: number): ReplayCutoff {
  const { earlyTimes = [], listing, nowMs, own, startedMs, wasMember } = meeting;
  const wasKnown = listing !== "none" || wasMember === true || restoredTime > 0;
  const reserve = { fromMs: startedMs + repeatMs, untilMs: listing === "living" ? nowMs + inFlightMs : nowMs };
  return {
    restoredTime,
    sinceMs: own !== undefined && entersAnew(meeting) ? own.beganMs : startedMs,
    sinceTime: Math.max(sinceTime, eventTime),
    blindUntilMs: (wasKnown ? nowMs : startedMs) + repeatMs,
    ...(wasKnown && !isBacklog(earlyTimes, eventTime) && { reserve }),
  };
}

/** New events come about in their order. The backlog of a burst jumps back, or is far behind the members' clock. */
function isBacklog(times: readonly number[], eventTime: number): boolean {
  let newest = 0;
  return times.some((time) => {
    newest = Math.max(newest, time);
    return newest - time >= burstTimes || eventTime - time >= backlogTimes;
  });
}
