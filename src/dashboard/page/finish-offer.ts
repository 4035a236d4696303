/** Decides whether the page offers to finish a deploy. No I/O. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { versionTag } from "../../base/cluster/services.ts";
import { listBehind } from "../../services/releases/behind-text.ts";
import { servesOnly } from "../../services/view/versions.ts";
import { hasVersionFailed, missedBy, type RollbackStep, type RunEntry } from "../shared/run.ts";

export interface FinishOffer {
  readonly version: string;
  readonly handler: string;
  /** The live members that would get the version. Empty if only the deploy's confirmation is missing. */
  readonly lacking: readonly string[];
  /** Whether the deploy must name those members. Otherwise it has no filter, so that it becomes the release. */
  readonly isFiltered: boolean;
}

/** Offers to finish the last deploy, or else to give the release to the members that have missed it. */
export function offerFinish(
  last: RunEntry | undefined,
  instances: readonly ListedInstance[],
  rollback: readonly RollbackStep[],
): FinishOffer | undefined {
  return (last && offerRepeat(last, instances, rollback)) ?? offerCatchUp(instances);
}

/** A deploy of the release's own version pins no member. Its filter leaves canaries alone. */
function offerCatchUp(instances: readonly ListedInstance[]): FinishOffer | undefined {
  const all = listBehind(instances);
  const behind = all[0]?.behind;
  return (
    behind && {
      version: behind.release,
      handler: behind.handler,
      lacking: all.map(({ node }) => node),
      isFiltered: true,
    }
  );
}

/**
 * Offers to repeat the last deploy, if it was stopped or has missed members. Offers nothing if its version has failed,
 * or does not serve where it is installed. An unfinished rollback is finished by the `rollback` steps.
 */
function offerRepeat(
  { deploy, facts, name: handler, state }: RunEntry,
  instances: readonly ListedInstance[],
  rollback: readonly RollbackStep[],
): FinishOffer | undefined {
  if (deploy === undefined || deploy.restart || state === "ok" || state === "running") return undefined;
  const { version } = deploy;
  if (hasVersionFailed(facts) || rollback.some((step) => step.version === version)) return undefined;
  const live = instances.filter(({ health }) => health !== "failed" && health !== "leaving");
  const done = live.flatMap(({ node, tags }) => (tags[versionTag] === version ? node : []));
  if (done.length === 0 || !servesOnly({ ...deploy, nodes: done }, live)) return undefined;
  // A deploy of 1.1.0 has not stored whether it had a filter. It may have been meant only for staging.
  const isFiltered = facts.isFiltered ?? true;
  const unfinished = new Set([...Object.values(facts.unfinished).flat(), ...missedBy(facts)]);
  const others = live.flatMap(({ node, tags }) => (tags[versionTag] === version ? [] : node));
  const lacking = [...new Set(others)].filter((node) => !isFiltered || unfinished.has(node));
  const isUnconfirmed = !isFiltered && done.some((node) => unfinished.has(node));
  return lacking.length > 0 || isUnconfirmed ? { version, handler, lacking, isFiltered } : undefined;
}
