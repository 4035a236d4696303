/** Adds the runs and deploys to the history that began elsewhere, such as with the command. */

import type { ListedRun } from "../../client/runs/types.ts";
import { sleepUnlessAborted } from "../../host/sleep.ts";
import { describeCaller } from "../../rpc/runs.ts";
import type { Cluster } from "../cluster.ts";
import type { ClusterWatch } from "../cluster-watch.ts";
import type { ClusterEvent } from "../page/cluster-event.ts";
import { countPings } from "../run-listing.ts";
import { rowOf, runEvent, type ServedRuns } from "../served-runs.ts";
import { historyLimits } from "./history.ts";

const lookEveryMs = 1_000;
/** A list can be this old, for each member. So it is read again for this long after a sign of a change. */
const listAgeMs = { least: 3_000, perMember: 100 };
/** A list costs a connection to each member. A larger cluster is not asked before a ping shows that it has runs. */
const askedAtStartMax = 1_000;

interface RecorderDeps {
  readonly cluster: Pick<Cluster, "telemetry">;
  readonly runs: Pick<ServedRuns, "isOwn" | "list">;
  readonly watch: Pick<ClusterWatch, "doubt" | "history" | "isSerfTs" | "members">;
}

/** Asks the members only at its start, after a ping, and while a run is under way. Resolves when `closed` fires. */
export async function recordRuns(deps: RecorderDeps, closed: AbortSignal): Promise<void> {
  const { cluster, runs, watch } = deps;
  let pings: number | undefined = -1;
  let wasPinged = false;
  let dueUntilMs = 0;
  const look = async (): Promise<void> => {
    const count = await countPings(cluster);
    const keepLooking = () => {
      dueUntilMs = performance.now() + Math.max(listAgeMs.least, listAgeMs.perMember * watch.members.size);
    };
    if (count !== pings) keepLooking();
    wasPinged ||= pings !== -1 && count !== pings;
    pings = count;
    if (performance.now() > dueUntilMs || (!wasPinged && watch.members.size > askedAtStartMax)) return;
    const listed = (await runs.list()).runs;
    if (listed.some(({ state }) => state === "running")) keepLooking();
    if (!closed.aborted) record(deps, listed);
  };
  while (await sleepUnlessAborted(lookEveryMs, closed))
    if (watch.isSerfTs && watch.doubt === undefined) await look().catch(() => undefined);
}

/** A run gets one event for its start, if that was seen, and one for its result. A result that was unknown can follow. */
function record({ runs, watch: { history } }: RecorderDeps, listed: readonly ListedRun[]): void {
  const events = history.find({ topic: ["runs"] }).map(({ json }) => JSON.parse(json).event as ClusterEvent);
  const states = new Map(
    events.toReversed().flatMap((event) => (event.kind === "run" ? [[event.id, event.state]] : [])),
  );
  const nowMs = Date.now();
  const oldestMs = Math.max(nowMs - historyLimits.ageMsMax, history.droppedMs({ topic: ["runs"] }) ?? 0);
  for (const run of listed.toReversed()) {
    const { from: From, id, signer: Signer, startedMs, state, user: User } = run;
    const known = states.get(id);
    if (runs.isOwn(id) || known === state || known === "ok" || known === "failed" || startedMs <= oldestMs) continue;
    const view = { ...run, by: describeCaller({ From, Signer, User }), results: run.results.map(rowOf) };
    // A run that is over at first sight has lasted at least as long as its slowest script.
    const firstSeenMs =
      startedMs + Math.max(0, ...(state === "running" ? [] : run.results.map((one) => one.durationMs)));
    // A member can send any time.
    const timeMs = Math.min(nowMs, latestEndMs(run, listed), known === undefined ? firstSeenMs : Infinity);
    history.add("runs", runEvent(view, timeMs));
  }
}

/** The end is seen a few seconds late. But a deploy has ended before the next one of its service began. */
function latestEndMs({ deploy, startedMs }: ListedRun, listed: readonly ListedRun[]): number {
  const later = listed.filter((one) => deploy && one.deploy?.service === deploy.service && one.startedMs > startedMs);
  return Math.min(...later.map((one) => one.startedMs - 1));
}
