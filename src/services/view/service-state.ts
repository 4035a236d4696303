/** Decides whether a service is up or down at one moment, from its instances and the verdicts on its URLs. Pure. */

import type { InstanceStanding, ListedInstance } from "../../base/cluster/service-instance.ts";
import { listAbridged } from "../../base/text/abridge.ts";
import { isNodeDrain, isServiceDrain } from "../drain-marks.ts";
import { isResting } from "../instances.ts";
import { isPlaceholder } from "../own/deployed.ts";
import { describeSightings, type Site } from "./sites.ts";

const namedMembersMax = 3;

/** "drained" ends with its deploy or run, and "maintenance" when the operator ends it. */
export type ServiceState =
  | { readonly kind: "down"; readonly cause: string }
  | { readonly kind: "up" | "unknown" | "drained" | "maintenance" };

const standings: Partial<Record<InstanceStanding, string>> = {
  down: "check fails",
  failed: "agent failed",
  leaving: "agent leaves",
};

export function judgeService(instances: readonly ListedInstance[], sites: readonly Site[]): ServiceState {
  if (instances.length === 0) return { kind: "down", cause: "it has no instance" };
  // On a failed member, `health` is "failed" even during maintenance, so only `reason` shows the maintenance.
  if (instances.every((one) => isResting(one) || one.reason !== "")) {
    const isDrained = instances.some(({ reason }) => isNodeDrain(reason) || isServiceDrain(reason));
    return { kind: isDrained ? "drained" : "maintenance" };
  }
  if (!instances.some(({ serving }) => serving))
    return { kind: "down", cause: `no instance works (${describeInstances(instances)})` };
  const active = sites.filter((site) => !site.isResting);
  const down = active.find(({ state }) => state === "down");
  if (down) return { kind: "down", cause: `${down.url} fails (${describeSightings(down, "fails")})` };
  // The state is also unknown if all serving instances come from outdated lists, which may lack a URL.
  const isUnknown =
    active.some(({ state }) => state === "unknown") || instances.every((one) => !one.serving || one.outdated);
  return { kind: isUnknown ? "unknown" : "up" };
}

/** Returns a text such as "check fails on web-1, agent failed on web-2" */
function describeInstances(instances: readonly ListedInstance[]): string {
  const standingOf = (one: ListedInstance) =>
    one.why === "down" && isPlaceholder(one) ? "none runs" : (standings[one.why] ?? one.why);
  const parts = [...new Set(instances.map((one) => `${standingOf(one)} on ${one.node}`))];
  return listAbridged(parts, namedMembersMax);
}
