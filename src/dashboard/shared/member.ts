import {
  balancerTag,
  healthTag,
  instancesInTags,
  isCutOff,
  isNodeHealthy,
  listTag,
  maintenanceOf,
  serviceNamesIn,
} from "../../base/cluster/services.ts";
import { abridge } from "../../base/text/abridge.ts";
import type { AgentMember } from "../../rpc/agent-member.ts";
import { instanceKey, servicesOf } from "../../services/instances.ts";

/** A member as the API sends it. */
export interface Member extends AgentMember {
  /** When the member vanished from the agent's list. Set only if the agent has forgotten the member in a restart. */
  readonly unlistedSinceMs?: number;
}

/**
 * The states that the page shows, the worst first. A member with the status "alive" is shown as "unhealthy" if a check
 * fails, as "suspected" if other members cannot reach it, as "behind" if it has missed a release, and as "maintenance"
 * if it was taken out of service.
 */
export const memberStates = [
  "failed",
  "unhealthy",
  "suspected",
  "behind",
  "maintenance",
  "leaving",
  "alive",
  "left",
] as const;

/** The states that need an operator. */
export const troubleStates: readonly MemberState[] = ["failed", "unhealthy", "suspected", "behind"];

export type MemberState = (typeof memberStates)[number];

/** An unknown status counts as failed, so that the member gets an operator's attention. */
export function stateOf(member: Member): MemberState {
  const { status, suspicion } = member;
  if (status !== "alive") return status === "leaving" || status === "left" ? status : "failed";
  if (describeFailing(member) !== "") return "unhealthy";
  if (suspicion !== undefined) return "suspected";
  if (member.instances?.some(({ behind }) => behind)) return "behind";
  return maintenanceOf(member) === undefined ? "alive" : "maintenance";
}

/** Caches the results of `findFailingKeys`, because sorting calls `stateOf` many times for each member. */
const failingKeys = new WeakMap<Member, readonly string[]>();

/**
 * Returns a text such as "The check of api fails". It is empty unless a check fails on a member that is alive and in
 * service. `showKey` can shorten the key of each instance.
 */
export function describeFailing(member: Member, showKey = (key: string) => key): string {
  if (member.status !== "alive" || maintenanceOf(member) !== undefined) return "";
  if (isCutOff(member)) return "No member can connect to it";
  if (!isNodeHealthy(member)) return "A check fails";
  const down = findFailingKeys(member);
  if (down.length === 0) return "";
  const names = (member.instances ? abridge(down) : down).map(showKey).join(", ");
  return down.length === 1 ? `The check of ${names} fails` : `The checks of ${names} fail`;
}

function findFailingKeys(member: Member): readonly string[] {
  const keys =
    failingKeys.get(member) ??
    servicesOf(member)
      .flatMap((one) => (one.health === "down" ? instanceKey(one) : []))
      .sort();
  failingKeys.set(member, keys);
  return keys;
}

export type StateCounts = Readonly<Record<MemberState, number>>;

export function countStates(members: Iterable<Member>): StateCounts {
  const counts = { failed: 0, unhealthy: 0, maintenance: 0, suspected: 0, behind: 0, leaving: 0, alive: 0, left: 0 };
  for (const member of members) counts[stateOf(member)] += 1;
  return counts;
}

/** Members with the same value of a tag. */
export interface TagGroup {
  /** The value of the tag. Undefined for the group of members that lack the tag. */
  readonly value: string | undefined;
  readonly size: number;
  readonly counts: StateCounts;
}

/** The members by the values of a tag: groups with members in trouble first, then the largest. */
export function groupByTag(members: readonly Member[], tag: string): readonly TagGroup[] {
  const groups = Map.groupBy(members, ({ tags }) => (Object.hasOwn(tags, tag) ? tags[tag] : undefined));
  const troubled = ({ counts }: TagGroup): number => troubleStates.reduce((sum, state) => sum + counts[state], 0);
  return [...groups]
    .map(([value, some]) => ({ value, size: some.length, counts: countStates(some) }))
    .sort((one, other) => troubled(other) - troubled(one) || other.size - one.size);
}

/** Returns the tags without those that only encode instances and pools. The page shows those in words. */
export function shownTags({ tags }: Pick<Member, "tags">): [tag: string, value: string][] {
  return Object.entries(tags).filter(
    ([tag, value]) => tag !== listTag && tag !== balancerTag && instancesInTags({ [tag]: value }).length === 0,
  );
}

/** The tags that all of `some` share and most members lack, as a hint at a common cause. Empty for a single member. */
export function commonTags(
  some: readonly Member[],
  members: readonly Member[],
): readonly (readonly [tag: string, value: string])[] {
  if (some.length < 2) return [];
  return shownTags(some[0]!).filter(([tag, value]) => {
    const hasTag = ({ tags }: Member): boolean => Object.hasOwn(tags, tag) && tags[tag] === value;
    return some.every(hasTag) && 2 * members.filter(hasTag).length < members.length;
  });
}

/** A tag with more values than this identifies single members, so it is not offered for grouping. */
const groupsMax = 40;

/** The tags that divide the members into groups, "role" first. */
export function groupingTags(members: readonly Member[]): readonly string[] {
  const values = new Map<string, Set<string>>();
  for (const { tags } of members) {
    for (const [tag, value] of Object.entries(tags)) {
      const known = values.get(tag);
      if (known === undefined) values.set(tag, new Set([value]));
      else if (known.size <= groupsMax) known.add(value);
    }
  }
  values.delete(listTag);
  values.delete(balancerTag);
  const isGrouping = ([, { size }]: [string, Set<string>]): boolean =>
    size <= groupsMax && (size < members.length || members.length < 4);
  const names = [...values].filter(isGrouping).map(([tag]) => tag);
  return names.sort((one, other) => Number(other === "role") - Number(one === "role") || (one < other ? -1 : 1));
}

/** Returns the first tag that an operator has set. A tag that serf-ts sets itself is never the default grouping. */
export function defaultGrouping(tags: readonly string[]): string | undefined {
  return tags.find(
    (tag) => tag !== healthTag && !tag.startsWith("serf.") && serviceNamesIn({ [tag]: "" }).length === 0,
  );
}
