/** How the page presents the events of the history. No I/O. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import {
  type ClusterEvent,
  describeEvent,
  type EventText,
  isMemberEvent,
  type LogEntry,
  listStatements,
  type MemberEvent,
  membersIn,
} from "../shared/cluster-event.ts";
import { describeRow, splitIntoRows } from "../shared/event-row.ts";
import { type MemberState, stateOf } from "../shared/member.ts";
import { describeRunRow } from "../shared/run-texts.ts";
import { siteMarks } from "../shared/services.ts";
import type { ChangeKind } from "../shared/statements.ts";
import { omitIds } from "./shown-instances.ts";

/** An instance that is up this soon after its member's join was only starting. */
const startMsMax = 10_000;
const goodChanges: readonly ChangeKind[] = ["up", "added", "maintenance-ended"];

/** Returns the page's words for an event. `instances` are the present instances of the event's member. */
export function describeForPage(event: ClusterEvent, instances: readonly ListedInstance[]): EventText {
  if (event.kind === "run") return describeRunRow(event);
  return isMemberEvent(event) ? describeRow(event, (text) => omitIds(text, instances)) : describeEvent(event);
}

/** Returns an entry for each row of the page. */
export function splitChanges(entries: readonly LogEntry[]): (LogEntry & { readonly key: string })[] {
  return entries.flatMap(({ event, number }) => {
    const rows = isMemberEvent(event) ? splitIntoRows(event) : [event];
    return rows.map((row, at) => ({ event: row, number, key: `${number}.${at}` })).reverse();
  });
}

/**
 * Returns the icon for what has happened, such as "alive" for an added instance. If the event reports no change that
 * has an icon, returns the state of its member.
 */
export function chooseEventIcon(event: MemberEvent): MemberState {
  const { instances, kind, members, outage, site } = event;
  const subject = site ?? outage;
  const [first] = members;
  const change = listStatements(event)[0]!.kind;
  if (subject) return siteMarks[subject.change].state;
  if (kind === "member-reap" || change === "removed" || first === undefined) return "left";
  if (kind === "member-suspicion") return first.suspicion ? "suspected" : "alive";
  if (instances?.down.length) return "unhealthy";
  if (change === "behind") return "behind";
  if (kind === "member-join" || goodChanges.includes(change)) return "alive";
  return change === "maintenance-began" ? "maintenance" : stateOf(first);
}

/** Omits the failed checks of instances that were only starting. After a reboot, the agent runs before its services. */
export function withoutStartupFailures(entries: readonly LogEntry[]): LogEntry[] {
  const events = entries.map(({ event }) => event).filter(isMemberEvent);
  return entries.filter(({ event }) => {
    if (!isMemberEvent(event) || !event.instances?.down.length) return true;
    const own = events.filter((one) => membersIn(one).includes(membersIn(event)[0]!));
    const join = own.find(({ kind, timeMs }) => kind === "member-join" && timeMs <= event.timeMs);
    const soon = own.filter(({ timeMs }) => join && timeMs > event.timeMs && timeMs < join.timeMs + startMsMax);
    return !event.instances.down.every((key) => soon.some(({ instances }) => instances?.up.includes(key)));
  });
}

/** Keeps only the newest of a member's successive suspicions. An agent without other live members repeats its own. */
export function withoutRepeatedSuspicions(entries: readonly LogEntry[]): LogEntry[] {
  const isSuspicion = (event?: ClusterEvent) => event?.kind === "member-suspicion" && event.members[0]?.suspicion;
  return entries.filter(({ event }, at) => {
    const next = entries.slice(0, at).findLast((one) => membersIn(one.event).join() === membersIn(event).join());
    return !(isSuspicion(event) && isSuspicion(next?.event));
  });
}
