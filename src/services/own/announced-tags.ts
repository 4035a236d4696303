/** The tags that other members see: those that were set, plus the tags for instances and maintenance. */

import type { AnnouncedInstance } from "../../base/cluster/service-instance.ts";
import {
  balancerTag,
  healthTag,
  instancesInTags,
  listTag,
  maintenanceOf,
  maintenanceTag,
  restartTag,
  serviceTag,
  unreachableTag,
} from "../../base/cluster/services.ts";
import { SerfError } from "../../base/errors.ts";
import type { Tags } from "../../serf/members/member.ts";
import { checkTags, encodedTagsBytesMax, encodeTags } from "../../serf/members/tags.ts";
import { type AnnouncedBalancer, formatBalancerTag } from "../consumers/balancer-tag.ts";
import { encodeList, hashList } from "../instance-list.ts";
import { hasPort, instanceKey, isAvailable } from "../instances.ts";
import type { MemberReleases } from "../releases/release.ts";

/** These tags are added during maintenance, for tools that read tags but do not know the maintenance tag. */
const outOfServiceTags: Tags = { [healthTag]: "down", weight: "0" };
/**
 * Placeholders for two tags, for which a node with a list of instances keeps space. Without that space, announcing a
 * restart could push a service out of the tags.
 */
const reservedListTags: Tags = { [listTag]: "x".repeat(12), [restartTag]: "" };
/** Tags have the same encoding in all protocol versions that have services. */
const protocolVersionMin = 3;

export interface Announcement {
  readonly tags: Tags;
  /** Undefined if the tags alone describe all instances. */
  readonly list: readonly AnnouncedInstance[] | undefined;
  readonly releases: MemberReleases;
  /**
   * The encoded list. It is set even if `list` is undefined, because a member that has seen an earlier hash in the tags
   * may still ask for the list.
   */
  readonly bytes: Uint8Array;
}

/** Returns the tags and the list that announce the instances. `set` has the tags that were set on the node. */
export function buildAnnouncement(
  set: Tags,
  declared: readonly AnnouncedInstance[],
  address: string,
  releases: MemberReleases = new Map(),
): Announcement {
  const all = [...new Map([...instancesInTags(set), ...declared].map((one) => [instanceKey(one), one])).values()];
  const bytes = encodeList({ instances: all, releases });
  const { [restartTag]: _, ...lasting } = set;
  if (!needsList(lasting, declared)) return { tags: withServiceTags(set, declared), list: undefined, releases, bytes };
  const shown: AnnouncedInstance[] = [];
  for (const one of chooseInstancesForTags(all, address)) {
    if (measureLongestTags({ ...set, ...reservedListTags }, [...shown, one]) > encodedTagsBytesMax) break;
    shown.push(one);
  }
  return { tags: withServiceTags({ ...set, [listTag]: hashList(bytes) }, shown), list: all, releases, bytes };
}

/** Adds the tag of the node's balancers, unless it would take the space of other tags that the agent may need. */
export function withBalancerTag(tags: Tags, balancers: readonly AnnouncedBalancer[], protocolVersion: number): Tags {
  if (balancers.length === 0 || protocolVersion < protocolVersionMin) return tags;
  const extended = { ...tags, [balancerTag]: formatBalancerTag(balancers) };
  const longest = { ...extended, [restartTag]: "", [unreachableTag]: "", [healthTag]: "down" };
  return encodeTags(longest, protocolVersion).length <= encodedTagsBytesMax ? extended : tags;
}

/**
 * Whether the instances need a list, because they have fields that tags cannot carry, or do not all fit into the tags.
 */
export function needsList(tags: Tags, instances: readonly AnnouncedInstance[]): boolean {
  const isPlain = (one: AnnouncedInstance) =>
    hasPort(one) &&
    one.id === one.service &&
    (one.address ?? one.weight ?? one.tags ?? one.maintenance ?? one.program ?? one.url) === undefined;
  return (
    !instances.every(isPlain) || (instances.length > 0 && measureLongestTags(tags, instances) > encodedTagsBytesMax)
  );
}

/**
 * Throws TAGS_TOO_LARGE unless the tags fit with every verdict and in maintenance. So a node can always announce that
 * its services are down. Without `hasList`, all instances must fit into the tags too.
 */
export function checkTagsFit(
  tags: Tags,
  instances: readonly AnnouncedInstance[],
  protocolVersion: number,
  hasList = needsList(tags, instances),
): void {
  if (instances.length === 0 && maintenanceOf({ tags }) === undefined) {
    checkTags(tags, protocolVersion);
    return;
  }
  if (protocolVersion < protocolVersionMin)
    throw new SerfError("INVALID_OPTION", "Services and maintenance need -protocol 3 or higher");
  const bytes = hasList
    ? measureLongestTags({ ...tags, ...reservedListTags }, [])
    : measureLongestTags(tags, instances);
  if (bytes <= encodedTagsBytesMax) return;
  throw new SerfError(
    "TAGS_TOO_LARGE",
    `Tags, services and maintenance need ${bytes} bytes, but the limit is ${encodedTagsBytesMax}. Remove or shorten some`,
  );
}

/**
 * Chooses one instance of each service for the tags, preferably one that takes requests. Tools that read only tags
 * know only one instance of a service on each member, and expect it at that member's address.
 */
function chooseInstancesForTags(
  instances: readonly AnnouncedInstance[],
  ownAddress: string,
): Iterable<AnnouncedInstance> {
  const chosen = new Map<string, AnnouncedInstance>();
  const rankOf = ({ verdict }: AnnouncedInstance) => (isAvailable({ health: verdict }) ? 2 : +(verdict === "starting"));
  for (const given of instances.filter(hasPort).filter(({ address = ownAddress }) => address === ownAddress)) {
    const isOutOfPools = given.maintenance !== undefined || given.weight === 0;
    const one = isOutOfPools ? { ...given, verdict: "down" as const } : given;
    const first = chosen.get(one.service);
    if (first === undefined || rankOf(one) > rankOf(first)) chosen.set(one.service, one);
  }
  return chosen.values();
}

function withServiceTags(tags: Tags, instances: readonly AnnouncedInstance[]): Tags {
  const entries = instances.map(({ service, port, verdict }) => serviceTag(service, port, verdict));
  return {
    ...tags,
    ...Object.fromEntries(entries),
    ...(maintenanceOf({ tags }) !== undefined && outOfServiceTags),
  };
}

/** Returns the size of the tags at their longest: in maintenance, and with the longest verdict, "starting". */
function measureLongestTags(tags: Tags, instances: readonly AnnouncedInstance[]): number {
  const longest = instances.map((one) =>
    one.verdict === "unchecked" ? one : { ...one, verdict: "starting" as const },
  );
  const bytesOf = (set: Tags): number => encodeTags(withServiceTags(set, longest), protocolVersionMin).length;
  return Math.max(bytesOf(tags), bytesOf({ [maintenanceTag]: "", ...tags }));
}
