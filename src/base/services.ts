/**
 * Services, their health and maintenance, as members carry them in tags. Commands, plugins and the dashboard all read
 * them here, so that a name means the same everywhere.
 *
 * ```
 * svc.api=9000             the service api at port 9000, without a check
 * svc.api=9000:up          with a check: starting, up or down
 * check=down               a check of the whole node fails, so all its services are down
 * serf.maint=REASON        the node is in maintenance
 * serf.unreachable=        no member can connect to the node. It also shows check=down
 * serf.restarting=         the agent is about to end, and starts again at once
 * ```
 */

import type { ListedService, ServiceHealth, ServiceInstance, ServiceVerdict } from "./service-instance.ts";

type Tags = Readonly<Record<string, string>>;

/** The properties of a member that its services depend on. */
export interface ServiceProvider {
  readonly name: string;
  readonly address: string;
  readonly status: string;
  readonly tags: Tags;
}

/** The tag of the plugin `check`: "up" or "down", for the whole node. */
export const healthTag = "check";
/** The tag of a node in maintenance. Its value is the reason, which can be empty. */
export const maintenanceTag = "serf.maint";
/** The reason while a run keeps the node out of its pools. It is empty if the tags have no room for this. */
export const drainReason = "serf run -drain";
/** The tag of a node that no member can connect to. */
export const unreachableTag = "serf.unreachable";
/** The tag of an agent that ends without leaving, because its supervisor restarts it. */
export const restartTag = "serf.restarting";
const serviceTagPrefix = "svc.";

/** A name is one DNS label, also with the underscore of RFC 2782 before it, and one word in any configuration. */
export function isServiceName(name: string): boolean {
  return /^[a-z0-9]([a-z0-9_-]{0,60}[a-z0-9])?$/.test(name);
}

/** Returns the tag that announces a service. */
export function serviceTag(name: string, port: number, verdict: ServiceVerdict): readonly [key: string, value: string] {
  return [`${serviceTagPrefix}${name}`, verdict === "unchecked" ? String(port) : `${port}:${verdict}`];
}

/** Returns the reason of a member's maintenance, or undefined if it is not in maintenance. */
export function maintenanceOf({ tags }: Pick<ServiceProvider, "tags">): string | undefined {
  return Object.hasOwn(tags, maintenanceTag) ? tags[maintenanceTag] : undefined;
}

/** Returns whether a member has found out that no other can connect to it. */
export function isCutOff({ tags }: Pick<ServiceProvider, "tags">): boolean {
  return Object.hasOwn(tags, unreachableTag);
}

export function isRestarting({ tags }: Pick<ServiceProvider, "tags">): boolean {
  return Object.hasOwn(tags, restartTag);
}

/**
 * Returns whether a tag is new or changed, apart from health, maintenance and restarts. A missing tag does not count,
 * because checks and plugins set theirs only after the start.
 */
export function differInSettings(before: Tags, after: Tags): boolean {
  const hidesWeight = [before, after].some((tags) => maintenanceOf({ tags }) !== undefined);
  const ignored = [healthTag, maintenanceTag, unreachableTag, restartTag, ...(hidesWeight ? ["weight"] : [])];
  const setting = (tags: Tags, key: string) =>
    key.startsWith(serviceTagPrefix) ? tags[key]?.split(":")[0] : tags[key];
  const keys = Object.keys(after).filter((key) => !ignored.includes(key));
  return keys.some((key) => setting(before, key) !== setting(after, key));
}

/** Returns false for a member in maintenance, or if a check of the whole node fails. */
export function isServing(member: Pick<ServiceProvider, "tags">): boolean {
  const isDown = Object.hasOwn(member.tags, healthTag) && member.tags[healthTag] === "down";
  return !isDown && maintenanceOf(member) === undefined;
}

/** Returns whether a check of the whole node fails. Maintenance and an unreachable address show the same tag. */
export function hasFailedCheck(member: Pick<ServiceProvider, "tags">): boolean {
  return member.tags[healthTag] === "down" && maintenanceOf(member) === undefined && !isCutOff(member);
}

/** Returns whether an instance belongs in pools and DNS. */
export function isAvailable({ health }: Pick<ServiceInstance, "health">): boolean {
  return health === "up" || health === "unchecked";
}

/** Returns one service of a member. A member that has left has none, and a tag without a valid port is not a service. */
export function serviceOf(member: ServiceProvider, service: string): ServiceInstance | undefined {
  const { name: node, address, status, tags } = member;
  const key = `${serviceTagPrefix}${service}`;
  if (status === "left" || !Object.hasOwn(tags, key) || !isServiceName(service)) return undefined;
  const [, digits, verdict] = /^(\d{1,5})(?::(.*))?$/s.exec(tags[key]!) ?? [];
  const port = Number(digits);
  return port >= 1 && port <= 65_535 ? { service, node, address, port, health: healthOf(member, verdict) } : undefined;
}

/** Returns the names of the services that the tags announce. */
export function serviceNamesIn(tags: Tags): string[] {
  const keys = Object.keys(tags).filter((key) => key.startsWith(serviceTagPrefix));
  return keys.map((key) => key.slice(serviceTagPrefix.length)).filter(isServiceName);
}

/** Returns all services of a member. */
export function servicesOf(member: ServiceProvider): ServiceInstance[] {
  return serviceNamesIn(member.tags).flatMap((service) => serviceOf(member, service) ?? []);
}

/** Returns the services of all members, sorted by service and node. */
export function listServices(members: readonly ServiceProvider[]): ServiceInstance[] {
  return sorted(members.flatMap(servicesOf));
}

/** Returns the instances of one service, whose name can have any case, or of all. */
export function describeServices(members: readonly ServiceProvider[], name?: string): ListedService[] {
  const reasons = new Map(members.map((member) => [member.name, maintenanceOf(member)]));
  const service = name?.toLowerCase();
  const instances =
    service === undefined ? listServices(members) : sorted(members.flatMap((one) => serviceOf(one, service) ?? []));
  return instances.map((one) => ({ ...one, available: isAvailable(one), reason: reasons.get(one.node) ?? "" }));
}

function sorted(instances: ServiceInstance[]): ServiceInstance[] {
  const compare = (a: string, b: string): number => (a < b ? -1 : Number(a > b));
  return instances.sort((a, b) => compare(a.service, b.service) || compare(a.node, b.node));
}

function healthOf(member: ServiceProvider, verdict: string | undefined): ServiceHealth {
  if (member.status !== "alive") return member.status === "leaving" ? "leaving" : "failed";
  if (maintenanceOf(member) !== undefined) return "maintenance";
  if (!isServing(member)) return "down";
  if (verdict === undefined) return "unchecked";
  // A verdict of a later version must not count as healthy.
  return verdict === "up" || verdict === "starting" ? verdict : "down";
}
