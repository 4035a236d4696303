import { type SiteRemark, withAdvice } from "../../services/view/site-remarks.ts";
import { capitalize, count } from "./format.ts";
import { abridge, countStates, type Member } from "./member.ts";
import { groupServices, siteRemarks } from "./services.ts";

/** The headline. Only the state "alive" is green. */
export interface Verdict {
  readonly state: "failed" | "suspected" | "alive";
  readonly text: string;
  readonly more: string;
}

/** What the load balancers report. `reason` and `unknown` are sentences. */
export interface PoolTroubles {
  readonly empty: readonly { readonly name: string; readonly reason: string }[];
  readonly unknown: readonly string[];
}

const reasonsMax = 2;

/** Is the cluster well? `doubt` says why the members may not be those of the cluster now. */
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
  const { empty = [], unknown = [] } = pools ?? {};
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
      `${empty.length === 1 ? `The pool ${empty[0]!.name} is` : are(empty.length, "pool")} down`,
    ],
    [
      urls("down"),
      "failed",
      `${urls("down") === 1 ? `The site of ${remarks[0]!.service} is` : are(urls("down"), "site")} down`,
    ],
    [failed, "failed", `${share(failed)} failed`],
    [unhealthy, "failed", `Checks fail on ${share(unhealthy)}`],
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
  const reasons = abridge([...empty.map(({ reason }) => capitalize(reason)), ...unknown], reasonsMax);
  const ofSites = abridge(remarks.map(withAdvice), reasonsMax);
  const more = [...others.map(([, , text]) => text), ...reasons, ...ofSites, ...notes].join(" · ");
  if (worst !== undefined) return { state: worst[1], text: worst[2], more };
  const alive = total - leaving;
  if (alive === maintenance) return { state: "suspected", text: "No member is in service", more };
  const who = alive === 1 ? "The only member is" : alive === 2 ? "Both members are" : `All ${are(alive, "member")}`;
  return { state: "alive", text: `${who} alive`, more };
}

function are(size: number, noun: string): string {
  return `${count(size, noun)} ${size === 1 ? "is" : "are"}`;
}
