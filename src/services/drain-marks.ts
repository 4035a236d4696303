/**
 * Other members see a drain as maintenance with a fixed text as its reason. Released versions send and expect these
 * texts. No other file contains them.
 */

import type { AnnouncedInstance } from "../base/cluster/service-instance.ts";
import { maintenanceTag } from "../base/cluster/services.ts";

type Tags = Readonly<Record<string, string>>;

const nodeReason = "serf run -drain";
const instanceReason = "serf deploy";

/**
 * Marks a node as drained. An operator's maintenance keeps its reason. The "short" mark omits the drain's reason, for
 * tags that are close to their size limit.
 */
export function markNode(tags: Tags, length: "full" | "short"): Tags {
  return { [maintenanceTag]: length === "full" ? nodeReason : "", ...tags };
}

/** Marks an instance as drained. An operator's maintenance keeps its reason. */
export function markInstance(one: AnnouncedInstance): AnnouncedInstance {
  return { ...one, maintenance: one.maintenance ?? instanceReason };
}

export function isNodeDrain(reason: string | undefined): boolean {
  return reason === nodeReason;
}

export function isServiceDrain(reason: string | undefined): boolean {
  return reason === instanceReason;
}

/** Whether an operator, and not a deploy, has put this instance into maintenance. */
export function isInOwnMaintenance({ maintenance }: Pick<AnnouncedInstance, "maintenance">): boolean {
  return maintenance !== undefined && !isServiceDrain(maintenance);
}
