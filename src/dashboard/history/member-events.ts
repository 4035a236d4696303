import type { AppliedChange } from "../member-map.ts";
import type { MemberEvent } from "../page/cluster-event.ts";
import { describeFailing, type Member } from "../page/member.ts";
import { explainTagChanges, type TagChange } from "../page/tag-changes.ts";
import type { Topic } from "./history.ts";

/** Members in one event. A larger change takes several. */
const membersMax = 100;

/** Divides a change into events whose members have the same topic and the same changes of tags, with one meaning. */
export function memberEvents(
  { before, kind, members }: AppliedChange,
  timeMs: number,
): (readonly [Topic, MemberEvent])[] {
  const events: (readonly [Topic, MemberEvent])[] = [];
  const open = new Map<string, Member[]>();
  for (const member of members) {
    const old = before.get(member.name);
    const topic = topicOf(old ?? member, member);
    const tagChanges = compareTags(old?.tags ?? member.tags, member.tags);
    const key = JSON.stringify([topic, tagChanges, explainTagChanges(member.tags, tagChanges)]);
    let group = open.get(key);
    if (group === undefined || group.length === membersMax) {
      group = [];
      open.set(key, group);
      events.push([topic, { timeMs, kind, members: group, ...(tagChanges.length > 0 && { tagChanges }) }]);
    }
    group.push(member);
  }
  return events;
}

/** The end of a trouble is kept as long as its beginning. */
function topicOf(old: Member, now: Member): Topic {
  if (old.status === "failed" || now.status === "failed") return "failures";
  const troubles = (member: Member) => `${describeFailing(member)} ${member.suspicion?.accusers.length}`;
  return troubles(old) === troubles(now) ? "members" : "health";
}

function compareTags(old: Member["tags"], now: Member["tags"]): readonly TagChange[] {
  return [...new Set([...Object.keys(old), ...Object.keys(now)])]
    .sort()
    .map((tag) => ({
      tag,
      ...(Object.hasOwn(old, tag) && { from: old[tag]! }),
      ...(Object.hasOwn(now, tag) && { to: now[tag]! }),
    }))
    .filter(({ from, to }) => from !== to);
}
