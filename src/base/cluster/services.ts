/**
 * Services, their health and maintenance, as members carry them in tags. `src/services` builds on them.
 *
 * ```
 * svc.api=9000             the service api at port 9000, without a check
 * svc.api=9000:up          with a check: starting, up or down
 * serf.instances=HASH      the member has a list of instances, of which the tags show only a part
 * check=down               a check of the whole node fails, so all its services are down
 * serf.maint=REASON        the node is in maintenance
 * serf.return=600          a run has drained the node, and waits this many seconds for its restart
 * serf.unreachable=        no member can connect to the node. It also shows check=down
 * serf.restarting=         the agent is about to end, and starts again at once
 * serf.balancer=:80/shop   a balancer that can outlive its agent: see `services/consumers/balancer-tag`
 * serf.program=            an attached program. The agent announces its instances, and removes it after its exit
 * ```
 */

import type { AnnouncedInstance, KnownInstances, ServiceVerdict } from "./service-instance.ts";

type Tags = Readonly<Record<string, string>>;

interface Tagged {
  readonly tags: Tags;
}

/** The tag of the plugin `check`: "up" or "down", for the whole node. */
export const healthTag = "check";
/** The tag of a node in maintenance. Its value is the reason, which can be empty. */
export const maintenanceTag = "serf.maint";
/**
 * A deploy sets the tag `versionTag` on an instance. The value is `unknownVersion` from the start of the deploy's
 * script until the script succeeds.
 */
export const versionTag = "version";
export const unknownVersion = "?";
/** The tag of a node that no member can connect to. */
export const unreachableTag = "serf.unreachable";
/** The tag of an agent that ends without leaving, because its supervisor restarts it. */
export const restartTag = "serf.restarting";
/** The tag of a node that a run has drained for a restart. Its value is the run's limit for that, in seconds. */
export const returnTag = "serf.return";
/** The tag with the hash of a member's list of instances. */
export const listTag = "serf.instances";
/** The tag of a member that is a program attached to an agent. A program attaches with the option `agent`. */
export const programTag = "serf.program";
/** Marks an agent that manages a balancer or a generated file whose list of servers outlives the agent. */
export const balancerTag = "serf.balancer";
/**
 * A tag's key is this prefix plus the name of a plugin instance of `process`. The tag's value lists that plugin
 * instance's programs that are in a crash loop, such as "db,web".
 */
export const crashingTagPrefix = "serf.crashing.";
const serviceTagPrefix = "svc.";

/** Whether serf-ts itself gives the tag a meaning, whatever the options are. */
export function isBuiltInTag(key: string): boolean {
  return key === healthTag || key === "weight" || key.startsWith("serf.") || key.startsWith(serviceTagPrefix);
}

/**
 * A service name must fit one DNS label, even after the underscore that SRV records (RFC 2782) put before it. It must
 * also be one word in any configuration file.
 */
export function isServiceName(name: string): boolean {
  return /^[a-z0-9]([a-z0-9_-]{0,60}[a-z0-9])?$/.test(name);
}

/** Scripts put a version into paths and commands, so a version must be one word without a slash. */
export function isVersion(text: string): boolean {
  return /^[A-Za-z0-9][\w.+~:@-]{0,127}$/.test(text);
}

export function serviceTag(name: string, port: number, verdict: ServiceVerdict): readonly [key: string, value: string] {
  return [`${serviceTagPrefix}${name}`, verdict === "unchecked" ? String(port) : `${port}:${verdict}`];
}

/** Returns the reason of a member's maintenance, or undefined if it is not in maintenance. */
export function maintenanceOf({ tags }: Tagged): string | undefined {
  return Object.hasOwn(tags, maintenanceTag) ? tags[maintenanceTag] : undefined;
}

/** True if the member has announced that no other member can connect to it. */
export function isCutOff({ tags }: Tagged): boolean {
  return Object.hasOwn(tags, unreachableTag);
}

/**
 * True if a live member has a list of instances, but the list is not known here. The member's tags show only a part of
 * its instances.
 */
export function isInstanceListMissing({
  instances,
  status,
  tags,
}: Tagged & KnownInstances & { readonly status: string }): boolean {
  return status === "alive" && Object.hasOwn(tags, listTag) && instances === undefined;
}

/**
 * True if the member is a program attached to an agent, not a machine of the cluster. Runs skip such a member, and its
 * exit is not a problem.
 */
export function isProgram({ tags }: Tagged): boolean {
  return Object.hasOwn(tags, programTag);
}

export function isRestarting({ tags }: Tagged): boolean {
  return Object.hasOwn(tags, restartTag);
}

/**
 * Returns whether a tag is new or changed in `after`, apart from health, maintenance and restarts. A tag that is
 * missing in `after` does not count, because checks and plugins set their tags only after the agent has started.
 */
export function differInSettings(before: Tags, after: Tags): boolean {
  const hidesWeight = [before, after].some((tags) => maintenanceOf({ tags }) !== undefined);
  const ignored = [
    healthTag,
    maintenanceTag,
    unreachableTag,
    restartTag,
    returnTag,
    listTag,
    balancerTag,
    ...(hidesWeight ? ["weight"] : []),
  ];
  const setting = (tags: Tags, key: string) =>
    key.startsWith(serviceTagPrefix) ? tags[key]?.split(":")[0] : tags[key];
  const keys = Object.keys(after).filter((key) => !ignored.includes(key));
  return keys.some((key) => setting(before, key) !== setting(after, key));
}

/** Returns false for a member in maintenance, or if a check of the whole node fails. */
export function isNodeHealthy(member: Tagged): boolean {
  const isDown = Object.hasOwn(member.tags, healthTag) && member.tags[healthTag] === "down";
  return !isDown && maintenanceOf(member) === undefined;
}

/**
 * Returns whether a check of the whole node fails. A member that is in maintenance or unreachable also shows
 * `check=down`, but the result for such a member is false.
 */
export function hasFailedCheck(member: Tagged): boolean {
  return member.tags[healthTag] === "down" && maintenanceOf(member) === undefined && !isCutOff(member);
}

export function serviceNamesIn(tags: Tags): string[] {
  const keys = Object.keys(tags).filter((key) => key.startsWith(serviceTagPrefix));
  return keys.map((key) => key.slice(serviceTagPrefix.length)).filter(isServiceName);
}

/** Returns one instance for each service in the tags. A tag without a valid port is not a service. */
export function instancesInTags(tags: Tags): AnnouncedInstance[] {
  return serviceNamesIn(tags).flatMap((service) => {
    const [, digits, word] = /^(\d{1,5})(?::(.*))?$/s.exec(tags[serviceTagPrefix + service]!) ?? [];
    const port = Number(digits);
    // An unknown verdict, as from a later version of serf-ts, counts as "down". It must not count as healthy.
    const verdict = word === undefined ? "unchecked" : word === "up" || word === "starting" ? word : "down";
    return port >= 1 && port <= 65_535 ? { service, id: service, port, verdict } : [];
  });
}
