/** Plans the rollback of a deploy, for the command, the doctor and the dashboard. Pure. */

import { exactly } from "../../base/cluster/whole-expression.ts";
import { shellQuote } from "../../base/text/shell-quote.ts";
import { kindOfResult } from "../../rpc/run-replies.ts";
import type { RunReport } from "./types.ts";

/** A run, from a report or from the members' lists. */
interface PastRun extends Pick<RunReport, "id" | "name" | "state"> {
  readonly deploy?: RunReport["deploy"] | undefined;
  readonly results: readonly { readonly node: string; readonly status: string; readonly reason: string }[];
}

/** One deploy of a rollback. It takes `nodes` from the version `from` back to `version`. */
export interface RollbackStep {
  readonly service: string;
  readonly handler: string;
  readonly from: string;
  readonly version: string;
  readonly nodes: string[];
}

/** What a deploy has done, or tried to do, on one member. `previous` is undefined if it is unknown or the same. */
interface Change {
  readonly run: PastRun;
  readonly node: string;
  readonly isOk: boolean;
  readonly previous: string | undefined;
  readonly version: string;
}

/**
 * Returns the deploys that roll `run` back: each member that it has touched gets its own previous version. `history`
 * has the runs that the members remember, the newest first. Those after `run` do not count.
 */
export function planRollback(run: PastRun, history: readonly PastRun[] = []): RollbackStep[] {
  if (run.deploy === undefined || run.state === "running") return [];
  const { service } = run.deploy;
  const earlier = history.slice(history.findIndex(({ id }) => id === run.id) + 1);
  const deploys = [run, ...earlier.filter(({ deploy }) => deploy?.service === service)];
  const steps = new Map<string, RollbackStep>();
  for (const change of run.state === "ok" ? lastInEffect(deploys) : lastAttempt(deploys)) {
    const { node, previous: version, version: from } = change;
    if (version === undefined) continue;
    const step = steps.get(version) ?? { service, handler: change.run.name ?? "deploy", from, version, nodes: [] };
    step.nodes.push(node);
    steps.set(version, step);
  }
  return [...steps.values()];
}

/** Returns the command line of a rollback, or "" if it has no step. */
export function rollbackCommand(steps: readonly RollbackStep[]): string {
  const commands = steps.map(({ handler, nodes, service, version }) => [
    ...["serf", "deploy", ...(handler === "deploy" ? [] : [`-handler=${handler}`])],
    ...[...nodes.map((node) => `-node=${exactly(node)}`), service, version],
  ]);
  return commands.map((words) => words.map(shellQuote).join(" ")).join(" && ");
}

/** Returns a change for each member on which the deploy's script has run, or may have run. */
export function changesOf(run: PastRun): Change[] {
  const { former = {}, version = "" } = run.deploy ?? {};
  const previous = new Map(Object.entries(former));
  return run.results
    .filter((result) => ["ended", "unknown", "no-record"].includes(kindOfResult(result)))
    .map(({ node, status }) => ({ run, node, isOk: status === "ok", previous: previous.get(node), version }));
}

/**
 * Returns the changes of the last failed deploy that has started a script. Looks no further than the last deploy
 * that has succeeded or still runs. Repeats count as one deploy, because they skip the members that an earlier attempt
 * has finished.
 */
function lastAttempt(deploys: readonly PastRun[]): Change[] {
  const changes = takeWhile(deploys, ({ state }) => state !== "ok" && state !== "running").flatMap(changesOf);
  const repeats = takeWhile(changes, ({ version }) => version === changes[0]!.version);
  // Each member's oldest change has the version from before all attempts.
  return [...new Map(repeats.map((change) => [change.node, change])).values()];
}

/**
 * Returns the changes of the last deploy that is still in effect. A member's return to an earlier version undoes the
 * changes since then, so that no rollback offers an abandoned version.
 */
function lastInEffect(deploys: readonly PastRun[]): Change[] {
  const byNode = new Map<string, Change[]>();
  for (const change of deploys.toReversed().flatMap(changesOf)) {
    const before = byNode.get(change.node) ?? [];
    const isRepeat = change.previous === undefined && before.at(-1)?.version === change.version;
    if (!change.isOk || isRepeat) continue;
    const undone = before.findIndex(({ previous }) => previous === change.version);
    byNode.set(change.node, undone < 0 ? [...before, change] : before.slice(0, undone));
  }
  const inEffect = [...byNode.values()].flatMap((changes) => changes.at(-1) ?? []);
  const last = deploys.find((run) => inEffect.some((change) => change.run === run));
  return inEffect.filter(({ run }) => run === last);
}

function takeWhile<T>(items: readonly T[], holds: (item: T) => boolean): readonly T[] {
  const end = items.findIndex((item) => !holds(item));
  return end < 0 ? items : items.slice(0, end);
}
