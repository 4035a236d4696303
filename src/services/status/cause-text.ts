/** The list of failing instances in the cause of a status. */

import type { InstanceStanding } from "../../base/cluster/service-instance.ts";
import { isPlaceholder } from "../own/deployed.ts";
import type { ObservedInstance } from "./observed-service.ts";

const namedMembersMax = 3;

const instanceLabels: Partial<Record<InstanceStanding, string>> = {
  down: "check fails",
  failed: "agent failed",
  leaving: "agent leaves",
  restarting: "agent restarts",
  silent: "agent is silent",
};

/** Returns a text such as "check fails on web-1, web-3; agent failed on web-2" */
export function describeInstances(instances: readonly ObservedInstance[]): string {
  const labelOf = (one: ObservedInstance) =>
    one.why === "down" && isPlaceholder(one) ? "none runs" : (instanceLabels[one.why] ?? one.why);
  const sorted = instances.toSorted((one, other) => (one.node < other.node ? -1 : Number(one.node > other.node)));
  const labelled = new Map(sorted.map((one) => [`${labelOf(one)} ${one.node}`, one]));
  const groups = [...Map.groupBy([...labelled.values()].slice(0, namedMembersMax), labelOf)];
  const named = groups.map(([label, alike]) => `${label} on ${alike.map(({ node }) => node).join(", ")}`).join("; ");
  return labelled.size > namedMembersMax ? `${named} and ${labelled.size - namedMembersMax} more` : named;
}
