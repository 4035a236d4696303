/** Decides whether a service is up, and at which stage its requests fail, for the page and the outage log. No I/O. */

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
  /** "down", "starting" and "maintenance" are outages: the service does not serve its clients. */
  readonly state: "down" | "starting" | "maintenance" | "degraded" | "unknown" | "up";
  /** Why the service is in this state. Empty if the state is "up". */
  readonly cause: string;
  /** The stage at which requests fail. Set only during an outage. */
  readonly place?: "site" | "balancers" | "instances";
}

/** Maps a service's state to a member state, for shape and colour. The worst state comes first. */
export const standingMarks: Readonly<Record<Standing["state"], MemberState>> = {
  down: "failed",
  starting: "failed",
  maintenance: "failed",
  degraded: "suspected",
  unknown: "suspected",
  up: "alive",
};

/**
 * Returns a service's state and its cause. The instances are examined first, then the pools, then the URLs, because a
 * failure at one stage also makes the later stages fail.
 */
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
