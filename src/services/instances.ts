/** The instances of a member, and whether they get requests. All consumers use this module, so they agree. */

import { formatEndpoint } from "../base/address.ts";
import type {
  AnnouncedInstance,
  KnownInstances,
  ListedInstance,
  ServiceHealth,
  ServiceInstance,
} from "../base/cluster/service-instance.ts";
import { instancesInTags, isNodeHealthy, maintenanceOf } from "../base/cluster/services.ts";

export const weightMax = 256;
const noTags = Object.freeze({});

/** The properties of a member that its services depend on. */
export interface ServiceProvider extends KnownInstances {
  readonly name: string;
  readonly address: string;
  readonly status: string;
  readonly tags: Readonly<Record<string, string>>;
}

/**
 * Returns the key that identifies an instance on its member: "shop/ID", or "shop" if the instance has no ID of its own.
 */
export function instanceKey({ service, id }: Pick<AnnouncedInstance, "service" | "id">): string {
  return id === service ? service : `${service}/${id}`;
}

/** The reverse of `instanceKey`. */
export function parseInstanceKey(key: string): Pick<AnnouncedInstance, "service" | "id"> {
  const [service = "", id = service] = key.split("/");
  return { service, id };
}

/** Replaces each key of the form "shop/ID" in a list of keys, or in the name of a check, which is a key by default. */
export function replaceInstanceKeys(text: string, replace: (key: string, service: string) => string): string {
  return text.replace(/(?<!\S)([\w-]+)\/[^\s,:]+/g, replace);
}

/** Returns whether an instance belongs in pools and DNS. */
export function isAvailable({ health }: Pick<ServiceInstance, "health">): boolean {
  return health === "up" || health === "unchecked";
}

/** Whether an operator or a deploy has taken an instance out of its pools. */
export function isOutOfRotation({ health, weight }: Pick<ListedInstance, "health" | "weight">): boolean {
  return health === "maintenance" || weight === 0;
}

/** An instance without a port gets only calls from members. It is not a server for balancers, DNS or monitoring. */
export function hasPort({ port }: Pick<ServiceInstance, "port">): boolean {
  return port !== 0;
}

export function showAddress(instance: ServiceInstance): string {
  return hasPort(instance) ? formatEndpoint(instance) : "no-port";
}

/** Returns a member's instances from its list, or else from its tags. A member that has left has no instances. */
export function listAnnouncedInstances({ status, instances, tags }: ServiceProvider): readonly AnnouncedInstance[] {
  return status === "left" ? [] : (instances ?? instancesInTags(tags));
}

export function servicesOf(member: ServiceProvider): ListedInstance[] {
  return listAnnouncedInstances(member).map((one) => describeInstance(member, one));
}

/**
 * Returns a member's instances of one service. `weight` overrides the member's tag `weight`, for a pool that reads its
 * weights from another tag.
 */
export function instancesOf(member: ServiceProvider, service: string, weight?: number): ListedInstance[] {
  return listAnnouncedInstances(member)
    .filter((one) => one.service === service)
    .map((one) => describeInstance(member, one, weight));
}

/** Returns the instances of the service `name` (case-insensitive) or of all services, sorted by service, node, ID. */
export function listServices(members: readonly ServiceProvider[], name?: string): ListedInstance[] {
  const compare = (a: string, b: string): number => (a < b ? -1 : Number(a > b));
  return members
    .flatMap((member) => (name === undefined ? servicesOf(member) : instancesOf(member, name.toLowerCase())))
    .sort((a, b) => compare(a.service, b.service) || compare(a.node, b.node) || compare(a.id, b.id));
}

/** Combines an announced instance with the state of its member, and decides whether the instance gets requests. */
export function describeInstance(
  member: ServiceProvider,
  announced: AnnouncedInstance,
  memberWeight = weightOf(member),
): ListedInstance {
  const { service, id, port, address = member.address, tags = noTags, program, url, urlResult } = announced;
  const { behind, kept } = announced;
  const health = healthOf(member, announced);
  const available = isAvailable({ health });
  // A member's weight of 0 overrides the weights of its instances, so that operators can drain a whole machine.
  const weight = memberWeight && (announced.weight ?? memberWeight);
  const isInPool = available || kept !== undefined;
  return {
    service,
    node: member.name,
    address,
    port,
    health,
    available,
    reason: maintenanceOf(member) ?? announced.maintenance ?? "",
    id,
    weight,
    tags,
    serving: isInPool && weight > 0,
    why: isInPool && weight === 0 ? "weight 0" : (kept ?? health),
    ...(program !== undefined && { program }),
    ...(url !== undefined && { url }),
    ...(urlResult !== undefined && { urlResult }),
    ...(member.outdated !== undefined && { outdated: true }),
    ...(behind !== undefined && { behind }),
  };
}

function weightOf({ tags: { weight = "" } }: ServiceProvider): number {
  return /^\d{1,6}$/.test(weight) && Number(weight) <= weightMax ? Number(weight) : 1;
}

function healthOf(member: ServiceProvider, { behind, maintenance, verdict }: AnnouncedInstance): ServiceHealth {
  if (member.status !== "alive") return member.status === "leaving" ? "leaving" : "failed";
  if ((maintenanceOf(member) ?? maintenance) !== undefined) return "maintenance";
  if (!isNodeHealthy(member)) return "down";
  return behind?.isHeld && isAvailable({ health: verdict }) ? "behind" : verdict;
}
