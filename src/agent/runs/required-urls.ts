/** Finds the URLs that worked before a deploy, and so must work after it too. */

import type { FormerPoolsAndUrls } from "../../services/own/own-versions.ts";
import type { Reservation } from "./handler-reservations.ts";
import type { LocalRunDeps } from "./local-run.ts";
import type { StoredRun } from "./run-records.ts";

/**
 * Finds the service's URLs that pass now. If the agent has just started and has no instance of a deployed service yet,
 * it first reads the containers, whose labels have the URLs.
 */
export async function findPassingUrls(
  { instances, readSources, urls }: LocalRunDeps,
  service: string,
  isReady: Promise<void>,
): Promise<string[]> {
  const isMissing = instances.instancesOf(service).length > 0 && instances.realInstancesOf(service).length === 0;
  if (isMissing) await isReady.then(() => readSources(service));
  return urls.findPassing(service);
}

export function collectRequiredUrls(
  deps: LocalRunDeps,
  { deploy, plan }: StoredRun,
  reservation: Reservation | undefined,
): FormerPoolsAndUrls["formerUrls"] {
  if (deploy === undefined) return undefined;
  const passing = reservation?.passingUrls ?? (plan.healthMs > 0 ? deps.urls.listLastPassing(deploy.service) : []);
  const urls = [...new Set([...deps.versions.formerUrlsOf(deploy), ...passing])];
  return urls.length > 0 ? { version: deploy.version, urls } : undefined;
}
