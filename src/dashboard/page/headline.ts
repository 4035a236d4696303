import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { abridge, listAbridged } from "../../base/text/abridge.ts";
import { listServices, servicesOf } from "../../services/instances.ts";
import { describeAllBehind, listBehind } from "../../services/releases/behind-text.ts";
import {
  describeStatus,
  failingStage,
  type ServiceStatus,
  type Stage,
  type Status,
} from "../../services/status/status.ts";
import { type SiteRemark, withAdvice } from "../../services/view/site-remarks.ts";
import { asSentence, capitalize, clockTime, formatCount } from "../shared/format.ts";
import { countStates, type Member } from "../shared/member.ts";
import type { PoolTroubles } from "../shared/pool-rows.ts";
import { describeMaintenance, groupServices, isUnchecked, siteRemarks } from "../shared/services.ts";
import type { Outage } from "../shared/strip.ts";

export type OutageStart = Pick<Outage, "fromMs" | "isPartial" | "isPlanned">;

export interface ClusterFacts {
  readonly members: readonly Member[];
  readonly statuses: readonly ServiceStatus[];
  /** The starts of the open outages, by service. */
  readonly starts?: ReadonlyMap<string, OutageStart>;
  /** The number of missing members. */
  readonly missing?: number;
  /** Why `members` may be outdated. */
  readonly doubt?: string | undefined;
  readonly pools?: PoolTroubles | undefined;
}

/** The cluster's headline. "failed" is red, for an outage or an empty pool. "suspected" is yellow: something needs attention. */
export interface ClusterHeadline {
  readonly state: "failed" | "suspected" | "alive";
  readonly text: string;
  readonly more: string;
  /** Set if a service is down. An empty pool alone is red too, but its service may still serve. */
  readonly isOutage?: true;
  /** Set if the text is about one service. */
  readonly service?: string;
}

const reasonsMax = 2;
const namedServicesMax = 5;

export function clusterHeadline(facts: ClusterFacts): ClusterHeadline {
  const { doubt, members, missing = 0, pools, statuses } = facts;
  if (doubt !== undefined) return { state: "suspected", text: "The state of the cluster is unknown", more: doubt };
  const { failed, leaving, left, maintenance, suspected, unhealthy } = countStates(members);
  const having = (wanted: Status) => statuses.filter(({ status }) => status === wanted);
  const downAt = (stage: Stage) => having("down").filter((one) => failingStage(one) === stage);
  const [out, sitesDown, paused] = [downAt("instances"), downAt("site"), having("maintenance")];
  const { empty: allEmpty = [], impaired = [], unknown = [] } = pools ?? {};
  // While a service is in maintenance, its empty pools are expected, and are not reported. A pool's `services` lists
  // only services that had a serving instance, so the pool of a paused service can also list none.
  const isPaused = (name: string) => paused.some(({ service }) => service === name);
  const empty = allEmpty.filter(({ services }) => paused.length === 0 || !services.every(isPaused));
  const down = having("down");
  const affected = new Set([...down.map((one) => one.service), ...empty.flatMap((pool) => pool.services)]);
  const [service] = affected.size === 1 ? affected : [];
  const instances = members.flatMap(servicesOf);
  const remarks = siteRemarks(instances, Date.now()).filter(({ kind }) => kind !== "works");
  const urls = (kind: SiteRemark["kind"]) => remarks.filter((remark) => remark.kind === kind).length;
  const starting = instances.filter(({ health }) => health === "starting").length;
  const behind = listBehind(instances);
  const total = members.length - left + missing;
  const share = (size: number): string => `${size.toLocaleString("en")} of ${formatCount(total, "member")}`;
  const findings: readonly (readonly [size: number, state: ClusterHeadline["state"], text: string])[] = [
    [service === undefined ? down.length : out.length, "failed", `${servicesWithVerb(down)} down`],
    [
      empty.length,
      "failed",
      `${empty.length === 1 ? `The pool ${empty[0]!.label} is` : countWithVerb(empty.length, "pool")} down`,
    ],
    [
      sitesDown.length,
      "failed",
      `${sitesDown.length === 1 ? `The site of ${sitesDown[0]!.service} is` : countWithVerb(sitesDown.length, "site")} down`,
    ],
    [paused.length, "suspected", `${servicesWithVerb(paused)} in maintenance`],
    [failed, "suspected", `${share(failed)} failed`],
    [unhealthy, "suspected", `Checks fail on ${share(unhealthy)}`],
    [impaired.length, "suspected", `${formatCount(impaired.length, "pool")} cannot use all instances`],
    [behind.length, "suspected", `${membersWithVerb(behind)} behind`],
    [missing, "suspected", `${countWithVerb(missing, "member")} missing`],
    [suspected, "suspected", `${formatCount(suspected, "member")} may be unreachable`],
    [unknown.length, "suspected", `The state of ${formatCount(unknown.length, "load balancer")} is unknown`],
    [urls("expiring"), "suspected", `${countWithVerb(urls("expiring"), "certificate")} expiring`],
    [urls("resting"), "suspected", `${countWithVerb(urls("resting"), "site")} out of service`],
    [urls("unknown"), "suspected", `The state of ${formatCount(urls("unknown"), "site")} is unknown`],
    [starting, "suspected", `${countWithVerb(starting, "service instance")} starting`],
  ];
  const [worst, ...others] = findings.filter(([size]) => size > 0);
  const notes = maintenance > 0 ? [`${countWithVerb(maintenance, "member")} in maintenance`] : [];
  const ofPools = [...allEmpty, ...impaired].map(({ reason }) => capitalize(reason));
  const reasons = abridge([...ofPools, ...unknown], reasonsMax);
  const ofSites = abridge(remarks.map(withAdvice), reasonsMax);
  const further = others.map(([, , text]) => text);
  const ofBehind = behind.length > 0 ? [describeAllBehind(behind)] : [];
  const more = [...further, ...reasons, ...ofSites, ...notes, ...ofBehind].join(" · ");
  if (worst === undefined) return describeHealth(total - leaving, maintenance, facts, more);
  const headline = { state: worst[1], text: worst[2], ...(service && { service }) };
  // The other findings are usually consequences of an outage, so the headline then describes only the outage.
  if (down.length > 0) return { ...headline, isOutage: true, more: explainOutages(down, facts) };
  const isPlanned = paused.length > 0 && empty.length === 0;
  return { ...headline, more: isPlanned ? [explainOutages(paused, facts), ...further].join(" · ") : more };
}

/** Returns the start of the outages, with the cause of a single one, or with the names of several. */
function explainOutages(outages: readonly ServiceStatus[], { members, starts }: ClusterFacts): string {
  const names = outages.map(({ service }) => service);
  const [first] = outages
    .flatMap((one) => findOutageStart(one, starts) ?? [])
    .sort((one, other) => one.fromMs - other.fromMs);
  if (outages.length === 1) return explainStatus(outages[0]!, listServices(members, names[0]), starts);
  return `${listAbridged(names, namedServicesMax)}${first ? `. The first since ${describeStart(first)}` : ""}`;
}

/** Returns the cause of a status, with the start of its outage and the reason of any maintenance. */
export function explainStatus(
  status: ServiceStatus,
  instances: readonly ListedInstance[],
  starts: ClusterFacts["starts"],
): string {
  const start = findOutageStart(status, starts);
  const pause = describeMaintenance(instances);
  const cause = status.code === "maintenance" || status.code === "none" ? pause || status.cause : status.cause;
  return start ? `Since ${describeStart(start)}: ${cause}` : asSentence(cause);
}

/**
 * Returns the start of the service's open outage. The server's list of outages can lag behind the status. So the start
 * is returned only if both agree on whether the outage is planned.
 */
function findOutageStart({ service, status }: ServiceStatus, starts: ClusterFacts["starts"]): OutageStart | undefined {
  const start = starts?.get(service);
  return status === (start?.isPlanned ? "maintenance" : "down") ? start : undefined;
}

function describeStart({ fromMs, isPartial }: OutageStart): string {
  return `${clockTime(fromMs)}${isPartial ? " or earlier" : ""}`;
}

/** The headline if no member, pool or URL needs attention. It leads with the services, if there are any. */
function describeHealth(alive: number, maintenance: number, facts: ClusterFacts, more: string): ClusterHeadline {
  const { members, statuses: services } = facts;
  if (alive === maintenance) return { state: "suspected", text: "No member is in service", more };
  const ofMembers = `${alive === 1 ? "The only member is" : allWithVerb(alive, "member")} alive`;
  const troubled = services.find(({ status }) => status !== "up");
  if (troubled) {
    const { service, status } = troubled;
    return {
      state: status === "down" ? "failed" : "suspected",
      text: describeStatus(troubled),
      more,
      service,
    };
  }
  const unchecked = new Set(groupServices(members).flatMap((one) => (isUnchecked(one.instances) ? one.name : [])));
  const up = services.filter(({ service }) => !unchecked.has(service));
  const rest = services.length - up.length;
  const what = up.length === 1 || rest > 0 ? servicesWithVerb(up) : allWithVerb(up.length, "service");
  const [text = "", ...notes] = [
    up.length > 0 && `${what} up`,
    ofMembers,
    rest > 0 && `${countWithVerb(rest, "service")} not checked`,
    more,
  ].flatMap((one) => one || []);
  return { state: "alive", text, more: notes.join(" · ") };
}

function servicesWithVerb(services: readonly ServiceStatus[]): string {
  return services.length === 1 ? `The service ${services[0]!.service} is` : countWithVerb(services.length, "service");
}

function membersWithVerb(instances: readonly ListedInstance[]): string {
  const { size } = new Set(instances.map(({ node }) => node));
  return size === 1 ? `${instances[0]!.node} is` : countWithVerb(size, "member");
}

function allWithVerb(size: number, noun: string): string {
  return size === 2 ? `Both ${noun}s are` : `All ${countWithVerb(size, noun)}`;
}

function countWithVerb(size: number, noun: string): string {
  return `${formatCount(size, noun)} ${size === 1 ? "is" : "are"}`;
}
