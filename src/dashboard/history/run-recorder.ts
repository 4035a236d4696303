/** Adds to the history the runs and deploys that the dashboard did not start, such as those of `serf run`. */

import { toExactExpression } from "../../base/cluster/whole-expression.ts";
import type { ListedRun } from "../../client/runs/types.ts";
import { sleepUnlessAborted } from "../../host/sleep.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { ClusterWatch } from "../cluster/cluster-watch.ts";
import { withFirstFailure } from "../runs/final-result.ts";
import { lastLineOf } from "../runs/run-facts.ts";
import { countPings } from "../runs/run-listing.ts";
import { type ServedRuns, toDashboardRun, toRunEvent } from "../runs/served-runs.ts";
import type { RunEvent } from "../shared/cluster-event.ts";
import type { RunFacts } from "../shared/run.ts";
import { historyLimits } from "./history.ts";

const pollEveryMs = 1_000;
/**
 * How old the cached list of runs can be, which depends on the number of members. After a ping or while a run is in
 * progress, polling continues for this long. Otherwise the last poll could get a cached list from before the change.
 */
const listAgeMs = { least: 3_000, perMember: 100 };
/**
 * Listing runs costs a connection to each member. So in a cluster with more members than this, runs are listed only
 * after a run has announced itself with a ping.
 */
const askedAtStartMax = 1_000;

interface RecorderDeps {
  readonly cluster: Pick<Cluster, "runResult" | "telemetry">;
  readonly runs: Pick<ServedRuns, "isOwn" | "list">;
  readonly watch: Pick<ClusterWatch, "doubt" | "history" | "isSerfTs" | "members">;
}

/**
 * Records runs until `closed` fires. It asks the members for their runs only at startup, after a ping (see
 * `countPings`), and while a run is under way.
 */
export async function recordRuns(deps: RecorderDeps, closed: AbortSignal): Promise<void> {
  const { cluster, runs, watch } = deps;
  let pings: number | undefined = -1;
  let wasPinged = false;
  let dueUntilMs = 0;
  const poll = async (): Promise<void> => {
    const count = await countPings(cluster);
    const extendPolling = () => {
      dueUntilMs = performance.now() + Math.max(listAgeMs.least, listAgeMs.perMember * watch.members.size);
    };
    if (count !== pings) extendPolling();
    wasPinged ||= pings !== -1 && count !== pings;
    pings = count;
    if (performance.now() > dueUntilMs || (!wasPinged && watch.members.size > askedAtStartMax)) return;
    const listed = (await runs.list()).runs;
    if (listed.some(({ state }) => state === "running")) extendPolling();
    await recordListedRuns(deps, listed, closed);
  };
  while (await sleepUnlessAborted(pollEveryMs, closed))
    if (watch.isSerfTs && watch.doubt === undefined) await poll().catch(() => undefined);
}

/**
 * Adds one event for the start of each run, if it was seen running, and one for its result. A result that was "unknown"
 * gets another event when it becomes known.
 */
async function recordListedRuns(deps: RecorderDeps, listed: readonly ListedRun[], closed: AbortSignal): Promise<void> {
  const {
    runs,
    watch: { history },
  } = deps;
  const events = history.events({ topic: ["runs"] });
  const lastEvents = new Map(events.toReversed().flatMap((event) => (event.kind === "run" ? [[event.id, event]] : [])));
  const nowMs = Date.now();
  const oldestMs = Math.max(nowMs - historyLimits.ageMsMax, history.droppedMs({ topic: ["runs"] }) ?? 0);
  for (const run of listed.toReversed()) {
    const { id, startedMs, state } = run;
    const last = lastEvents.get(id);
    const known = last?.state;
    if (runs.isOwn(id) || known === state || known === "ok" || known === "failed" || startedMs <= oldestMs) continue;
    // If a run has already ended when it is first listed, its end is estimated from its slowest script.
    const firstSeenMs =
      startedMs + Math.max(0, ...(state === "running" ? [] : run.results.map((one) => one.durationMs)));
    // The time is capped at now, because a member can report any time, even one in the future.
    const timeMs = Math.min(nowMs, latestEndMs(run, listed), known === undefined ? firstSeenMs : Infinity);
    const event = toRunEvent(toDashboardRun(run), timeMs);
    const facts = await withLastLine(deps, event);
    if (closed.aborted) return;
    history.add("runs", { ...event, facts: last ? withFirstFailure(facts, last.facts) : facts });
  }
}

/** Adds the last line of a failed script's output, which says more than its exit code. A list of runs has no output. */
async function withLastLine({ cluster }: RecorderDeps, { facts, id }: RunEvent): Promise<RunFacts> {
  const { failure } = facts;
  if (failure?.code !== "script-failed") return facts;
  const report = await cluster.runResult(id, { nodes: [toExactExpression(failure.node)] }).catch(() => undefined);
  const output = report?.results.find(({ node }) => node === failure.node)?.output ?? "";
  return { ...facts, failure: { ...failure, lastLine: lastLineOf(output) } };
}

/**
 * Returns the latest time at which a deploy can have ended: just before the next deploy of its service began. The
 * dashboard itself notices the end a few seconds late.
 */
function latestEndMs({ deploy, startedMs }: ListedRun, listed: readonly ListedRun[]): number {
  const later = listed.filter((one) => deploy && one.deploy?.service === deploy.service && one.startedMs > startedMs);
  return Math.min(...later.map((one) => one.startedMs - 1));
}
