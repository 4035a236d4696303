/** Plans rollbacks, for the commands, the doctor and the dashboard. Pure. */

import { exactly } from "../../base/cluster/whole-expression.ts";
import { groupBy } from "../../base/group-by.ts";
import { shellQuote } from "../../base/text/shell-quote.ts";
import { type Move, type PastRun, VersionHistory } from "./version-history.ts";

/** One deploy of a plan. It takes `nodes` from the version `from` to `version`. */
export interface DeployStep {
  readonly service: string;
  readonly handler: string;
  readonly from: string;
  readonly version: string;
  readonly nodes: string[];
}

/** Returns the deploys of a service among `runs`. Restarts do not count, because they change no version. */
export function deploysOf<Run extends PastRun>(service: string, runs: readonly Run[]): Run[] {
  return runs.filter(({ deploy }) => deploy?.service === service && !deploy.restart);
}

/**
 * Returns the rollback that is offered after `run`. `runs` has the runs that the members remember, the newest first.
 * Those after `run` do not count. After a finished rollback, the offer leads further back.
 */
export function planRollback(run: PastRun, runs: readonly PastRun[] = []): DeployStep[] {
  if (run.deploy === undefined || run.state === "running") return [];
  const earlier = runs.slice(runs.findIndex(({ id }) => id === run.id) + 1);
  const deploys = deploysOf(run.deploy.service, [run, ...earlier]);
  const history = new VersionHistory(deploys);
  const failed = takeWhile(deploys, ({ state }) => state !== "ok" && state !== "running");
  const move =
    deploys[0]?.state === "ok"
      ? history.moves.find(({ undone }) => history.membersWith(undone).length > 0)
      : history.moves.find((one) => failed.includes(one.run));
  if (move === undefined) return [];
  const steps = stepsToUndo(move, history);
  // A deploy that only lets a member catch up must not take the good version off the others.
  return history.isOvertaken(move.undone) ? keepTargets(steps, [move.run]) : steps;
}

/**
 * Returns the deploys that take a version off all members. Each member gets its own previous version, so a canary does
 * not spread. The targets of an unfinished rollback get the version of that rollback, if they have run it before.
 */
export function stepsToUndo({ run, undone }: Move, history: VersionHistory): DeployStep[] {
  const { service, version: deployed } = run.deploy!;
  const returning = new Set(deployed === undone ? [] : run.results.map(({ node }) => node));
  const steps = history.membersWith(undone).flatMap((node) => {
    const origin =
      returning.has(node) && history.hasRun(node, deployed)
        ? { run, previous: deployed }
        : history.arrivalOf(node, undone);
    if (origin?.previous === undefined) return [];
    return { service, handler: origin.run.name ?? "deploy", from: undone, version: origin.previous, nodes: [node] };
  });
  return mergeSteps(steps);
}

/**
 * Returns the deploys to advise after `run`, with the words that introduce them. The plan after a failed rollback only
 * repeats it. But the older version may no longer work, so the advice then restores the members on which it has failed.
 */
export function adviseAfter(run: PastRun, runs: readonly PastRun[] = []): { purpose: string; steps: DeployStep[] } {
  const { former = {}, restart, service, version: from } = run.deploy!;
  const steps = restart ? [] : planRollback(run, runs);
  const failed = failedIn(run);
  // The failure on one member is no reason to take the version off those that another deploy has given it to.
  const attempts = deploysOf(service, runs).filter(({ deploy, state }) => deploy!.version === from && state !== "ok");
  const back = { purpose: "To go back", steps: failed.size > 0 ? keepTargets(steps, [run, ...attempts]) : steps };
  if (failed.size === 0 || steps.every(({ version }) => version !== from)) return back;
  const restoring = Object.entries(former)
    .filter(([node]) => failed.has(node))
    .map(([node, version]) => ({ service, handler: run.name ?? "deploy", from, version, nodes: [node] }));
  return { purpose: `If version ${from} no longer works`, steps: mergeSteps(restoring) };
}

/** Returns the members on which the run's script or checks have failed. */
export function failedIn({ results }: PastRun): Set<string> {
  return new Set(results.flatMap(({ node, status }) => (status === "failed" || status === "timeout" ? node : [])));
}

/** Merges the steps that have the same version and handler. */
export function mergeSteps(steps: readonly DeployStep[]): DeployStep[] {
  const groups = groupBy(steps, ({ handler, version }) => `${version} ${handler}`);
  return [...groups.values()].map((group) => ({ ...group[0]!, nodes: group.flatMap(({ nodes }) => nodes) }));
}

/** Keeps only some members in the steps, and drops the steps that become empty. */
export function filterSteps(
  steps: readonly DeployStep[],
  keeps: (node: string, step: DeployStep) => boolean,
): DeployStep[] {
  return steps
    .map((step) => ({ ...step, nodes: step.nodes.filter((node) => keeps(node, step)) }))
    .filter(({ nodes }) => nodes.length > 0);
}

function keepTargets(steps: readonly DeployStep[], runs: readonly PastRun[]): DeployStep[] {
  const targets = new Set(runs.flatMap(({ results }) => results.map(({ node }) => node)));
  return filterSteps(steps, (node) => targets.has(node));
}

/** Returns the command line of a rollback, or "" if it has no step. */
export function rollbackCommand(steps: readonly DeployStep[]): string {
  const commands = steps.map(({ handler, nodes, service, version }) => [
    ...["serf", "deploy", ...(handler === "deploy" ? [] : [`-handler=${handler}`])],
    ...[...nodes.map((node) => `-node=${exactly(node)}`), service, version],
  ]);
  return commands.map((words) => words.map(shellQuote).join(" ")).join(" && ");
}

function takeWhile<T>(items: readonly T[], holds: (item: T) => boolean): readonly T[] {
  const end = items.findIndex((item) => !holds(item));
  return end < 0 ? items : items.slice(0, end);
}
