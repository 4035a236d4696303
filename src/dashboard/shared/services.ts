import type { ListedInstance, ServiceHealth } from "../../base/cluster/service-instance.ts";
import { unknownVersion, versionTag } from "../../base/cluster/services.ts";
import { abridge } from "../../base/text/abridge.ts";
import { isDrain, isServiceDrain } from "../../services/drain-marks.ts";
import { isAvailable, listServices, servicesOf } from "../../services/instances.ts";
import type { Status } from "../../services/status/status.ts";
import { listSiteRemarks, type SiteRemark } from "../../services/view/site-remarks.ts";
import { type Site, sitesOf } from "../../services/view/sites.ts";
import { formatCount, shortVersion } from "./format.ts";
import type { Member, MemberState } from "./member.ts";

/** A service with its instances. */
export interface Service {
  readonly name: string;
  readonly instances: readonly ListedInstance[];
  /** How many instances are up or unchecked. */
  readonly available: number;
  /** How many instances should get requests. */
  readonly serving: number;
  /** The members that provided the service until they left. Empty while the service has an instance. */
  readonly left: readonly Member[];
}

/** Maps an instance's health to a member state, for shape and colour. The worst health comes first. */
export const healthStates: Readonly<Record<ServiceHealth, MemberState>> = {
  failed: "failed",
  down: "unhealthy",
  starting: "suspected",
  behind: "behind",
  maintenance: "maintenance",
  leaving: "leaving",
  up: "alive",
  unchecked: "left",
};

interface StateLabel {
  readonly state: MemberState;
  readonly label: string;
}

/** Returns the shape and the word for an instance. Green means that a health check passes. */
export function labelInstance({ behind, health, reason, why }: ListedInstance): StateLabel {
  if (why === "silent") return { state: "suspected", label: "agent is silent" };
  if (why === "restarting") return { state: "leaving", label: "agent restarts" };
  if (health === "maintenance" && isDrain(reason)) return { state: "leaving", label: "drained" };
  // An instance that is behind keeps its health as long as no other instance serves the release.
  if (behind && isAvailable({ health })) return { state: "behind", label: "behind" };
  return { state: healthStates[health], label: health === "unchecked" ? "not checked" : health };
}

/** Whether nothing shows that a service works: no instance has a health check, and no URL is known to work. */
export function isUnchecked(instances: readonly ListedInstance[]): boolean {
  const serving = instances.filter((one) => one.serving);
  return (
    serving.length > 0 &&
    serving.every(({ health, urlResult }) => health === "unchecked" && urlResult?.state !== "works")
  );
}

/** Returns a text such as "1 of 3 instances is in maintenance: new disk", or "". A drain does not count. */
export function describeMaintenance(instances: readonly ListedInstance[]): string {
  const paused = instances.filter(({ health, reason }) => health === "maintenance" && !isDrain(reason));
  if (paused.length === 0) return "";
  const share = `${paused.length} of ${formatCount(instances.length, "instance")} ${paused.length === 1 ? "is" : "are"}`;
  const reasons = abridge([...new Set(paused.flatMap(({ reason }) => reason || []))], 2).join(", ");
  return `${paused.length === instances.length ? "all instances are" : share} in maintenance${reasons && `: ${reasons}`}`;
}

/** Maps a service's status to a member state, for shape and colour. */
export const statusMarks: Readonly<Record<Status, MemberState>> = {
  down: "failed",
  maintenance: "maintenance",
  degraded: "suspected",
  unknown: "suspected",
  up: "alive",
};

/** How each remark on a URL is shown, the worst first. Only a URL that works is green. */
export const siteMarks: Readonly<Record<SiteRemark["kind"], StateLabel>> = {
  down: { state: "failed", label: "Site down" },
  expiring: { state: "suspected", label: "Certificate expires" },
  resting: { state: "maintenance", label: "URL fails" },
  partly: { state: "suspected", label: "URL fails for some" },
  unknown: { state: "suspected", label: "URL unknown" },
  redirects: { state: "suspected", label: "URL redirects" },
  works: { state: "alive", label: "URL works" },
};

/** Returns the remarks on the URLs of the instances, the worst first. */
export function siteRemarks(
  instances: readonly ListedInstance[],
  nowMs: number,
): (SiteRemark & Pick<Site, "service" | "url">)[] {
  const kinds = Object.keys(siteMarks);
  return sitesOf(instances, nowMs)
    .flatMap((site) => listSiteRemarks(site).map((remark) => ({ ...remark, service: site.service, url: site.url })))
    .sort((one, other) => kinds.indexOf(one.kind) - kinds.indexOf(other.kind));
}

/** Returns the version of an instance, or "". The version is unknown during a deploy and after a failed deploy. */
export function versionOf({ tags }: ListedInstance): string {
  const version = tags[versionTag] ?? "";
  return version === unknownVersion ? "version unknown" : shortVersion(version);
}

/** Returns a text such as "shop 1.2" for each service and version of these instances. */
export function nameWithVersions(instances: readonly ListedInstance[]): string[] {
  return [...new Set(instances.map((one) => `${one.service} ${versionOf(one)}`.trim()))];
}

/** Returns the distinct versions of the instances, without instances on failed members or drained by a deploy. */
export function versionsOf(instances: readonly ListedInstance[]): readonly string[] {
  const settled = instances.filter(({ health, reason }) => health !== "failed" && !isServiceDrain(reason));
  const all = new Set(settled.flatMap(({ tags }) => tags[versionTag] || []));
  const hasUnknown = all.delete(unknownVersion);
  return [
    ...abridge([...all].sort().map(shortVersion), 3),
    ...(hasUnknown ? [all.size > 0 ? "some unknown" : "unknown"] : []),
  ];
}

/**
 * Groups the members' instances into services, those with the smallest share of available instances first. A service
 * whose members have all left is included.
 */
export function groupServices(members: readonly Member[]): readonly Service[] {
  const groups = Map.groupBy(listServices(members), ({ service }) => service);
  const deserted = new Map<string, Member[]>();
  for (const member of members.filter(({ status }) => status === "left")) {
    for (const { service } of servicesOf({ ...member, status: "leaving" })) {
      if (groups.has(service)) continue;
      if (deserted.has(service)) deserted.get(service)!.push(member);
      else deserted.set(service, [member]);
    }
  }
  const provided = [...groups]
    .map(([name, instances]) => ({
      name,
      instances,
      available: instances.filter(isAvailable).length,
      serving: instances.filter(({ serving }) => serving).length,
      left: [],
    }))
    .sort((one, other) => one.available / one.instances.length - other.available / other.instances.length);
  return [
    ...[...deserted].map(([name, left]) => ({ name, instances: [], available: 0, serving: 0, left })),
    ...provided,
  ];
}
