/** The sentences about a service's last deploy. No I/O. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { unknownVersion, versionTag } from "../../base/cluster/services.ts";
import { listAbridged } from "../../base/text/abridge.ts";
import { listBehind } from "../../services/releases/behind-text.ts";
import { capitalize, formatCount, shortVersion } from "../shared/format.ts";
import { hasVersionFailed, kindOf, missedBy, type Run, type RunEntry, wasStopped } from "../shared/run.ts";
import {
  describeDown,
  describeFailedCheck,
  describeFailure,
  describeOutcome,
  nameCaller,
} from "../shared/run-texts.ts";

const namedMembersMax = 3;

/** Describes a deploy that has not succeeded, or not yet, or a plain run that has followed a deploy. */
export function describeDeploy(run: RunEntry): string {
  const { deploy, facts, name, progress } = run;
  if (deploy === undefined)
    return `A plain run of the handler ${name} has followed the last deploy, without its protection.`;
  if (progress) {
    const { done, targets } = progress;
    return `${describeActivity(deploy)}: ${done} of ${formatCount(targets, "member")} done.${describeWait(progress)}`;
  }
  const advice = hasVersionFailed(facts) && !deploy.restart ? " Fix it, and deploy again." : "";
  return `${describeEnd(run, shortVersion(deploy.version)).replace(/\.$/, "")}.${advice}`;
}

function describeEnd(run: RunEntry, version: string): string {
  const { facts, reason, state, summary } = run;
  const { failure, problems, unfinished } = facts;
  const subject = `The ${kindOf(run)} of ${version}`;
  const [fault] = problems.flatMap((one) => (one.code === "service-fault" ? one.fault : []));
  if (wasStopped(facts)) return `${subject} was stopped${failure?.by ? ` by ${nameCaller(failure.by)}` : ""}`;
  if (failure?.check) return `Version ${version} ${describeFailedCheck(failure)}`;
  if (fault !== undefined && (failure === undefined || failure.code === "was-down"))
    return `Version ${version} is installed, but ${fault}`;
  if (failure?.code === "was-down") return `${subject} has missed a member: ${describeDown(unfinished["was-down"]!)}`;
  if (failure === undefined && missedBy(facts).length > 0)
    return `${subject} has missed ${listAbridged(missedBy(facts), namedMembersMax)}`;
  if (state !== "failed") return `${subject} is not confirmed: ${describeFailure(facts) || (reason ?? summary)}`;
  const verb = failure?.status === "refused" ? "was refused" : "has failed";
  return `${subject} ${verb}: ${describeFailure(facts) || describeOutcome(facts)}`;
}

/** Says which versions serve after a deploy that has not succeeded. Returns "" if only its own version serves. */
export function describeServing(
  { deploy, state }: Pick<Run, "deploy" | "state">,
  instances: readonly ListedInstance[],
): string {
  if (deploy === undefined || state === "ok" || state === "running") return "";
  const serving = instances.filter((one) => one.serving);
  const groups = [...Map.groupBy(serving, ({ tags }) => tags[versionTag] ?? unknownVersion)];
  const name = (version: string) =>
    version === unknownVersion ? "an unknown version" : `version ${shortVersion(version)}`;
  if (groups.length > 1) {
    const nodesOf = (own: readonly ListedInstance[]) =>
      listAbridged([...new Set(own.map(({ node }) => node))], namedMembersMax);
    return groups.map(([version, own]) => `${capitalize(name(version))} serves on ${nodesOf(own)}.`).join(" ");
  }
  const [only = unknownVersion] = groups[0] ?? [];
  return only === unknownVersion || only === deploy.version ? "" : `${capitalize(name(only))} still serves.`;
}

/** Names the members that are behind because they have missed this deploy, although it has succeeded. */
export function describeMissing(
  { deploy, state }: Pick<Run, "deploy" | "state">,
  instances: readonly ListedInstance[],
): string {
  const nodes = listBehind(instances).flatMap(({ behind, node }) => (behind!.release === deploy?.version ? node : []));
  if (state !== "ok" || nodes.length === 0) return "";
  return `The deploy of ${shortVersion(deploy!.version)} has missed ${listAbridged(nodes, namedMembersMax)}, which ${nodes.length === 1 ? "is" : "are"} behind.`;
}

export function describeActivity({ restart, version }: NonNullable<RunEntry["deploy"]>): string {
  return `${restart ? "Restarting" : "Deploying"} ${shortVersion(version)}`;
}

/**
 * `waiting` is set only if this dashboard has started the deploy. For other deploys, the page can only guess the
 * reason.
 */
function describeWait({ done, phases, targets, waiting }: NonNullable<RunEntry["progress"]>): string {
  if (waiting !== undefined) return ` Waiting: ${waiting}.`;
  return phases.length === 0 && done < targets ? " It pauses, or waits for healthy instances." : "";
}
