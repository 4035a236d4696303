/** Whether a service is up, and where its trouble lies. The page and the log of outages both ask here. Pure. */

import { judgeService } from "../../services/view/service-state.ts";
import { judgeSites } from "../../services/view/sites.ts";
import { count } from "./format.ts";
import type { MemberState } from "./member.ts";
import { type Service, siteRemarks } from "./services.ts";

/** What the load balancers report. `reason` and `unknown` are sentences. */
export interface PoolTroubles {
  readonly empty: readonly { readonly label: string; readonly reason: string; readonly services: readonly string[] }[];
  /** The pools that still take requests, but not with all the servers that they should have. */
  readonly impaired?: readonly { readonly reason: string; readonly service: string }[];
  readonly unknown: readonly string[];
}

export interface Standing {
  /** Clients get nothing in the first three states. */
  readonly state: "down" | "starting" | "maintenance" | "degraded" | "unknown" | "up";
  /** Empty if it is up. */
  readonly cause: string;
  /** Where the way of a request ends, if clients get nothing. */
  readonly place?: "site" | "balancers" | "instances";
}

/** The shape and colour of each state, the worst first. */
export const standingMarks: Readonly<Record<Standing["state"], MemberState>> = {
  down: "failed",
  starting: "failed",
  maintenance: "failed",
  degraded: "suspected",
  unknown: "suspected",
  up: "alive",
};

/** The cause is the one nearest to the instances, because it also makes the pools and the URLs fail. */
export function judgeStanding(service: Service, pools: PoolTroubles | undefined, nowMs: number): Standing {
  const { instances, name, serving } = service;
  const verdict = judgeService(instances, judgeSites(instances, nowMs));
  if (verdict.kind === "drained")
    return { state: "maintenance", cause: "all instances are drained", place: "instances" };
  if (verdict.kind === "maintenance")
    return { state: "maintenance", cause: "all instances are in maintenance", place: "instances" };
  if (verdict.kind === "down" && serving === 0) {
    const isStarting = instances.length > 0 && instances.every(({ health }) => health === "starting");
    return { state: isStarting ? "starting" : "down", cause: verdict.cause, place: "instances" };
  }
  const empty = pools?.empty.find(({ services }) => services.includes(name));
  if (empty) return { state: "down", cause: empty.reason, place: "balancers" };
  if (verdict.kind === "down") return { state: "down", cause: verdict.cause, place: "site" };
  const flaw = findFlaw(service, pools, nowMs);
  if (flaw !== undefined) return { state: "degraded", cause: flaw };
  if (verdict.kind === "unknown") return { state: "unknown", cause: "its members have not reported yet" };
  return { state: "up", cause: "" };
}

function findFlaw({ instances, name }: Service, pools: PoolTroubles | undefined, nowMs: number): string | undefined {
  const failing = instances.filter(({ health }) => health === "down" || health === "failed").length;
  if (failing > 0) return `${failing} of ${count(instances.length, "instance")} ${failing === 1 ? "fails" : "fail"}`;
  return (
    pools?.impaired?.find(({ service }) => service === name)?.reason ??
    siteRemarks(instances, nowMs).find(({ kind }) => kind === "expiring")?.text
  );
}
