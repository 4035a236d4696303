/** Merges the deploys of one service from all sources that the dashboard has. Pure. */

import { listAbridged } from "../../base/text/abridge.ts";
import type { ClusterEvent } from "../shared/cluster-event.ts";
import type { RunEntry } from "../shared/run.ts";
import { knowsMore } from "./final-result.ts";

interface DeploySources {
  /** The deploys that this server has started. Members have no record of one that was refused or has not begun. */
  readonly own: readonly RunEntry[];
  /** The runs that the members remember. */
  readonly listed: readonly RunEntry[];
  /** The events of runs in the dashboard's history, the newest first. They remain when the targets are gone. */
  readonly events: readonly ClusterEvent[];
  /** The service's members that have not listed their runs. */
  readonly silent: readonly string[];
}

const namedMembersMax = 3;

/** Returns the service's deploys, and the plain runs of their handlers, the newest first. */
export function mergeKnownDeploys(service: string, { events, listed, own, silent }: DeploySources): RunEntry[] {
  const byId = new Map<string, RunEntry>();
  for (const run of [...own, ...listed, ...recordedDeploys(events)]) {
    const known = byId.get(run.id);
    if (known === undefined || (known.state !== "running" && replaces(run, known))) byId.set(run.id, run);
  }
  const runs = [...byId.values()];
  const handlers = new Set(runs.flatMap(({ deploy, name }) => (deploy?.service === service ? name : [])));
  const rollbacks = new Map(listed.map(({ id, rollback }) => [id, rollback && { rollback }]));
  const missingResults = silent.length > 0 && { reason: `no result from ${listAbridged(silent, namedMembersMax)}` };
  return runs
    .filter(({ deploy, name }) => (deploy ? deploy.service === service : handlers.has(name)))
    .map((run) => ({ ...(run.state === "unknown" && missingResults), ...run, ...rollbacks.get(run.id) }))
    .sort((one, other) => other.startedMs - one.startedMs);
}

/** A list can be a few seconds old, so a deploy that it shows as running does not replace a result. */
function replaces(run: RunEntry, known: RunEntry): boolean {
  if (known.state === "unknown" && run.state !== "unknown") return true;
  return run.state !== "running" && knowsMore(run.facts, known.facts);
}

/**
 * Returns the deploys in the history, each with the time of its first event and the result of its last. If the last
 * event is the deploy's start, the state is "unknown", because the history may have missed the end.
 */
function recordedDeploys(events: readonly ClusterEvent[]): RunEntry[] {
  const byId = new Map<string, RunEntry>();
  for (const event of events.toReversed()) {
    if (event.kind !== "run" || event.deploy === undefined) continue;
    const { by = "", kind: _, timeMs, ...run } = event;
    const open = run.state === "running" && ({ state: "unknown", summary: "no member has a result" } as const);
    byId.set(run.id, { ...run, ...open, by, startedMs: byId.get(run.id)?.startedMs ?? timeMs });
  }
  return [...byId.values()];
}
