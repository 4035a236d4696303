/** Chooses one account of a run, so that all lists and pages agree. Pure. */

import type { ClusterEvent, RunEvent } from "../shared/cluster-event.ts";
import type { RunEntry, RunFacts } from "../shared/run.ts";

/** Returns the last event of a run. `events` has the newest first. */
export function findRunEvent(id: string, events: readonly ClusterEvent[]): RunEvent | undefined {
  return events.find((event): event is RunEvent => event.kind === "run" && event.id === id);
}

/**
 * Gives a finished run the result that the history has, unless the members now know more results. `run` is assembled
 * from their records, which lack each member that is down, and what the caller has seen of a member that has died.
 */
export function withFinalResult<T extends Pick<RunEntry, "facts" | "state">>(run: T, end: RunEvent | undefined): T {
  if (run.state === "running" || end === undefined || end.state === "running") return run;
  if (knowsMore(run.facts, end.facts)) return { ...run, facts: withFirstFailure(run.facts, end.facts) };
  const { facts, reason, state, summary } = end;
  return { ...run, state, summary, reason, facts };
}

export function knowsMore(one: RunFacts, other: RunFacts): boolean {
  const countResults = ({ counts: { unknown: _, ...known } }: RunFacts) =>
    Object.values(known).reduce((a, b) => a + b, 0);
  return countResults(one) > countResults(other);
}

/**
 * Keeps the earlier explanation of the same member's failure. If a member has died during its step, its script has
 * usually failed too, but only because the agent was gone.
 */
export function withFirstFailure(facts: RunFacts, { failure }: RunFacts): RunFacts {
  const isBetter = failure?.code === "lost" || failure?.lastLine !== undefined;
  return isBetter && failure.node === facts.failure?.node && !facts.failure.check ? { ...facts, failure } : facts;
}
