import { abridge } from "../../base/text/abridge.ts";
import { servicesOf } from "../../services/instances.ts";
import {
  describeStatus,
  failingStage,
  type ServiceStatus,
  type Stage,
  type Status,
} from "../../services/status/status.ts";
import { type SiteRemark, withAdvice } from "../../services/view/site-remarks.ts";
import { capitalize, count } from "./format.ts";
import { countStates, type Member } from "./member.ts";
import { siteRemarks } from "./services.ts";

/** What the load balancers report. `reason` and `unknown` are sentences. */
export interface PoolTroubles {
  readonly empty: readonly { readonly label: string; readonly reason: string; readonly services: readonly string[] }[];
  /** The pools that still take requests, but not with all the servers that they should have. */
  readonly impaired?: readonly { readonly reason: string; readonly service: string }[];
  readonly unknown: readonly string[];
}

export interface ClusterFacts {
  readonly members: readonly Member[];
  readonly statuses: readonly ServiceStatus[];
  /** The number of missing members. */
  readonly missing?: number;
  /** Why `members` may be outdated. */
  readonly doubt?: string | undefined;
  readonly pools?: PoolTroubles | undefined;
}

/** The cluster's headline. "failed" is red, for an outage. "suspected" is yellow: something needs attention. */
export interface Verdict {
  readonly state: "failed" | "suspected" | "alive";
  readonly text: string;
  readonly more: string;
  /** Set if the text is about one service. */
  readonly service?: string;
}

const reasonsMax = 2;

export function clusterHeadline({ doubt, members, missing = 0, pools, statuses }: ClusterFacts): Verdict {
  if (doubt !== undefined) return { state: "suspected", text: "The state of the cluster is unknown", more: doubt };
  const { failed, leaving, left, maintenance, suspected, unhealthy } = countStates(members);
  const having = (wanted: Status) => statuses.filter(({ status }) => status === wanted);
  const downAt = (stage: Stage) => having("down").filter((one) => failingStage(one) === stage);
  const [out, sitesDown, paused] = [downAt("instances"), downAt("site"), having("maintenance")];
  const { empty: allEmpty = [], impaired = [], unknown = [] } = pools ?? {};
  // Maintenance empties pools on purpose. A pool names its service only if that has a serving instance.
  const isPaused = (name: string) => paused.some(({ service }) => service === name);
  const empty = allEmpty.filter(({ services }) => paused.length === 0 || !services.every(isPaused));
  const instances = members.flatMap(servicesOf);
  const remarks = siteRemarks(instances, Date.now()).filter(({ kind }) => kind !== "works");
  const urls = (kind: SiteRemark["kind"]) => remarks.filter((remark) => remark.kind === kind).length;
  const starting = instances.filter(({ health }) => health === "starting").length;
  const total = members.length - left + missing;
  const share = (size: number): string => `${size.toLocaleString("en")} of ${count(total, "member")}`;
  const findings: readonly (readonly [size: number, state: Verdict["state"], text: string])[] = [
    [out.length, "failed", `${servicesAre(having("down"))} unavailable`],
    [
      empty.length,
      "failed",
      `${empty.length === 1 ? `The pool ${empty[0]!.label} is` : are(empty.length, "pool")} down`,
    ],
    [
      sitesDown.length,
      "failed",
      `${sitesDown.length === 1 ? `The site of ${sitesDown[0]!.service} is` : are(sitesDown.length, "site")} down`,
    ],
    [paused.length, "suspected", `${servicesAre(paused)} in maintenance`],
    [failed, "suspected", `${share(failed)} failed`],
    [unhealthy, "suspected", `Checks fail on ${share(unhealthy)}`],
    [impaired.length, "suspected", `${count(impaired.length, "pool")} cannot use all instances`],
    [missing, "suspected", `${are(missing, "member")} missing`],
    [suspected, "suspected", `${count(suspected, "member")} may be unreachable`],
    [unknown.length, "suspected", `The state of ${count(unknown.length, "load balancer")} is unknown`],
    [urls("expiring"), "suspected", `${are(urls("expiring"), "certificate")} expiring`],
    [urls("resting"), "suspected", `${are(urls("resting"), "site")} out of service`],
    [urls("unknown"), "suspected", `The state of ${count(urls("unknown"), "site")} is unknown`],
    [starting, "suspected", `${are(starting, "service instance")} starting`],
  ];
  const [worst, ...others] = findings.filter(([size]) => size > 0);
  const notes = maintenance > 0 ? [`${are(maintenance, "member")} in maintenance`] : [];
  const ofPools = [...allEmpty, ...impaired].map(({ reason }) => capitalize(reason));
  const reasons = abridge([...ofPools, ...unknown], reasonsMax);
  const ofSites = abridge(remarks.map(withAdvice), reasonsMax);
  const more = [...others.map(([, , text]) => text), ...reasons, ...ofSites, ...notes].join(" · ");
  const affected = new Set([...having("down").map((one) => one.service), ...empty.flatMap((pool) => pool.services)]);
  const [service] = affected.size === 1 ? affected : [];
  if (worst !== undefined) return { state: worst[1], text: worst[2], more, ...(service && { service }) };
  return describeHealth(total - leaving, maintenance, statuses, more);
}

/** The headline if no member, pool or URL needs attention. It leads with the services, if there are any. */
function describeHealth(alive: number, maintenance: number, services: readonly ServiceStatus[], more: string): Verdict {
  if (alive === maintenance) return { state: "suspected", text: "No member is in service", more };
  const ofMembers = `${alive === 1 ? "The only member is" : allAre(alive, "member")} alive`;
  if (services.length === 0) return { state: "alive", text: ofMembers, more };
  const troubled = services.find(({ status }) => status !== "up");
  if (troubled) {
    const { service, status } = troubled;
    return { state: status === "down" ? "failed" : "suspected", text: describeStatus(troubled), more, service };
  }
  const what = services.length === 1 ? servicesAre(services) : allAre(services.length, "service");
  return { state: "alive", text: `${what} up`, more: [ofMembers, more].filter(Boolean).join(" · ") };
}

function servicesAre(services: readonly ServiceStatus[]): string {
  return services.length === 1 ? `The service ${services[0]!.service} is` : are(services.length, "service");
}

function allAre(size: number, noun: string): string {
  return size === 2 ? `Both ${noun}s are` : `All ${are(size, noun)}`;
}

function are(size: number, noun: string): string {
  return `${count(size, noun)} ${size === 1 ? "is" : "are"}`;
}
