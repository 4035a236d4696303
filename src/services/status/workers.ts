/** A *worker* is a service without a port. Workers come and go more freely than services that have visitors. Pure. */

import { unknownVersion, versionTag } from "../../base/cluster/services.ts";
import { hasPort } from "../instances.ts";
import { isPlaceholder } from "../own/deployed.ts";
import type { ObservedInstance, ObservedService } from "./observed-service.ts";

/** Returns undefined if no member has the service, so that only an earlier answer can tell. */
export function isWorker({ departed, instances }: ObservedService): boolean | undefined {
  const all = [...instances, ...departed];
  return all.length === 0 ? undefined : !all.some(hasPort);
}

/**
 * Whether all active instances are starting, or wait for a deploy's script. Docker's first health check takes 30 seconds
 * by default, and a worker can need as long to finish its last job.
 *
 * That includes the first deploy of a service with a port, whose placeholder cannot know that port yet.
 */
export function isOnItsWay({ instances }: ObservedService): boolean {
  const awaitsScript = (one: ObservedInstance) =>
    one.health === "down" && isPlaceholder(one) && one.tags[versionTag] === unknownVersion;
  return instances.every((one) => one.pause !== undefined || one.health === "starting" || awaitsScript(one));
}
