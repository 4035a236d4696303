/** Decides whether a member that has missed a release deploys it now. Pure. */

import type { Release } from "../../base/cluster/release.ts";
import { maintenanceOf } from "../../base/cluster/services.ts";
import { isAvailable, listAnnouncedInstances, type ServiceProvider } from "../instances.ts";
import type { ReleaseIndex } from "./release-index.ts";

/** Members that are behind begin this far apart, in the order of their names, so that they do not all pull at once. */
const turnMs = 2_000;
/** After the agent's start, a service gets this long to come up by itself. */
const bootMsMax = 60_000;

export interface CatchUpTimes {
  readonly sinceStartMs: number;
  /** How long the member has known that it is behind. */
  readonly behindForMs: number;
}

/** Returns the services that this member is meant to update by itself. `self` has the marks of its catalog. */
export function listPendingServices(self: ServiceProvider): string[] {
  const pending = listAnnouncedInstances(self).filter(({ behind }) => behind?.catchUp === "pending");
  return [...new Set(pending.map(({ service }) => service))];
}

/** Returns the release that the member deploys now, or undefined if it must wait. */
export function findDueRelease(
  self: ServiceProvider,
  service: string,
  index: ReleaseIndex,
  { behindForMs, sinceStartMs }: CatchUpTimes,
): Release | undefined {
  const { release, serving = [] } = index.currentOf(service) ?? {};
  // If another version serves too, a later deploy is under way or has failed halfway.
  const isSettled = serving.length === 1 && serving[0] === release?.version;
  if (!isSettled || !listPendingServices(self).includes(service)) return undefined;
  const own = listAnnouncedInstances(self).filter((one) => one.service === service);
  // An old program that starts during a start-first deploy would count as a new instance.
  const isBooting = sinceStartMs < bootMsMax && own.some(({ verdict }) => !isAvailable({ health: verdict }));
  const isPaused = maintenanceOf(self) !== undefined || own.some(({ maintenance }) => maintenance !== undefined);
  const turn = index.membersBehind(service).filter((name) => name < self.name).length;
  return isBooting || isPaused || behindForMs < turn * turnMs ? undefined : release;
}
