import { abridge } from "../../base/text/abridge.ts";
import { type SiteRemark, withAdvice } from "../../services/view/site-remarks.ts";
import { capitalize, count } from "./format.ts";
import { countStates, type Member } from "./member.ts";
import { groupServices, type Service, siteRemarks } from "./services.ts";
import type { PoolTroubles } from "./standing.ts";

/** The cluster's headline. "failed" is red, for an outage. "suspected" is yellow: something needs attention. */
export interface Verdict {
  readonly state: "failed" | "suspected" | "alive";
  readonly text: string;
  readonly more: string;
  /** Set if the text is about one service. */
  readonly service?: string;
}

const reasonsMax = 2;

/** Returns the cluster's headline. `doubt`, if set, is the reason why `members` may be outdated. */
export function judgeCluster(
  members: readonly Member[],
  missing: number,
  doubt?: string,
  pools?: PoolTroubles,
  nowMs = Date.now(),
): Verdict {
  if (doubt !== undefined) return { state: "suspected", text: "The state of the cluster is unknown", more: doubt };
  const { failed, leaving, left, maintenance, suspected, unhealthy } = countStates(members);
  const services = groupServices(members);
  const out = services.filter(({ serving }) => serving === 0);
  const { empty = [], impaired = [], unknown = [] } = pools ?? {};
  const instances = services.flatMap((service) => service.instances);
  const remarks = siteRemarks(instances, nowMs).filter(({ kind }) => kind !== "works");
  const urls = (kind: SiteRemark["kind"]) => remarks.filter((remark) => remark.kind === kind).length;
  const starting = instances.filter(({ health }) => health === "starting").length;
  const total = members.length - left + missing;
  const share = (size: number): string => `${size.toLocaleString("en")} of ${count(total, "member")}`;
  const findings: readonly (readonly [size: number, state: Verdict["state"], text: string])[] = [
    [
      out.length,
      "failed",
      `${out.length === 1 ? `The service ${out[0]!.name} is` : are(out.length, "service")} unavailable`,
    ],
    [
      empty.length,
      "failed",
      `${empty.length === 1 ? `The pool ${empty[0]!.label} is` : are(empty.length, "pool")} down`,
    ],
    [
      urls("down"),
      "failed",
      `${urls("down") === 1 ? `The site of ${remarks[0]!.service} is` : are(urls("down"), "site")} down`,
    ],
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
  const ofPools = [...empty, ...impaired].map(({ reason }) => capitalize(reason));
  const reasons = abridge([...ofPools, ...unknown], reasonsMax);
  const ofSites = abridge(remarks.map(withAdvice), reasonsMax);
  const more = [...others.map(([, , text]) => text), ...reasons, ...ofSites, ...notes].join(" · ");
  const affected = new Set([
    ...out.map(({ name }) => name),
    ...empty.flatMap((pool) => pool.services),
    ...remarks.flatMap(({ kind, service }) => (kind === "down" ? service : [])),
  ]);
  const [service] = affected.size === 1 ? affected : [];
  if (worst !== undefined) return { state: worst[1], text: worst[2], more, ...(service && { service }) };
  return describeHealth(total - leaving, maintenance, services, more);
}

/** The headline if nothing needs attention. It leads with the services, if there are any. */
function describeHealth(alive: number, maintenance: number, services: readonly Service[], more: string): Verdict {
  if (alive === maintenance) return { state: "suspected", text: "No member is in service", more };
  const ofMembers = `${alive === 1 ? "The only member is" : allAre(alive, "member")} alive`;
  if (services.length === 0) return { state: "alive", text: ofMembers, more };
  const what = services.length === 1 ? `The service ${services[0]!.name} is` : allAre(services.length, "service");
  return { state: "alive", text: `${what} up`, more: [ofMembers, more].filter(Boolean).join(" · ") };
}

function allAre(size: number, noun: string): string {
  return size === 2 ? `Both ${noun}s are` : `All ${are(size, noun)}`;
}

function are(size: number, noun: string): string {
  return `${count(size, noun)} ${size === 1 ? "is" : "are"}`;
}
