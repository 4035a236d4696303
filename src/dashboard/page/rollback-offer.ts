/** Decides whether the page offers to roll a deploy back, or to finish it. No I/O. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { versionTag } from "../../base/cluster/services.ts";
import { countMissingReports, missedIn, serviceFaultIn } from "../../platform/run-problem.ts";
import { servesOnly } from "../../services/view/versions.ts";
import { shortVersion } from "../shared/format.ts";
import { countsInSummary, type RollbackStep, type Run, type RunEntry } from "../shared/run.ts";

export interface RollbackOffer {
  readonly steps: readonly RollbackStep[];
  /** A sentence that says why a deploy that has not succeeded needs no rollback, or "". */
  readonly note: string;
}

/** Offers no rollback if its versions already serve, as they do after a failed start-first deploy. */
export function offerRollback(
  { rollback: steps = [], state }: Pick<Run, "rollback" | "state">,
  instances: readonly ListedInstance[],
): RollbackOffer {
  if (steps.length === 0 || !steps.every((step) => servesOnly(step, instances))) return { steps, note: "" };
  const versions = steps.map(({ version }) => shortVersion(version)).join(" and ");
  const note = steps.length === 1 ? `Version ${versions} still serves.` : `The versions ${versions} still serve.`;
  return { steps: [], note: state === "ok" ? "" : note };
}

/**
 * Returns the live members that lack the version of an unfinished deploy, because they were down or the deploy was
 * stopped. Returns none if the version has failed or does not serve where it is installed. Also returns none for an
 * unfinished rollback, which the rollback's own button finishes.
 */
export function findMembersToFinish(
  { deploy, rollback = [], state, summary }: RunEntry,
  instances: readonly ListedInstance[],
): string[] {
  if (deploy === undefined || deploy.restart || state === "ok" || state === "running") return [];
  const counts = countsInSummary(summary);
  if (counts.has("failed") || counts.has("timeout") || serviceFaultIn(summary) !== undefined) return [];
  if (rollback.some(({ version }) => version === deploy.version)) return [];
  const live = instances.filter(({ health }) => health !== "failed" && health !== "leaving");
  const done = live.flatMap(({ node, tags }) => (tags[versionTag] === deploy.version ? node : []));
  if (done.length === 0 || !servesOnly({ ...deploy, nodes: done }, live)) return [];
  const behind = new Set(live.flatMap(({ node, tags }) => (tags[versionTag] === deploy.version ? [] : node)));
  return [...behind].filter((node) => wasTarget(node, summary, instances));
}

/**
 * Whether a deploy was meant for this member. A deploy can be limited to some members, such as those for staging, and
 * its filter is not stored. So the summary must name the member, or count as many targets as the service has members.
 */
function wasTarget(member: string, summary: string, instances: readonly ListedInstance[]): boolean {
  if (missedIn(summary).includes(member)) return true;
  const counts = countsInSummary(summary);
  // A target without a record can also be counted as "unknown".
  counts.set("unknown", Math.max(counts.get("unknown") ?? 0, countMissingReports(summary) ?? 0));
  const targetCount = [...counts.values()].reduce((sum, count) => sum + count, 0);
  return new Set(instances.map(({ node }) => node)).size <= targetCount;
}
