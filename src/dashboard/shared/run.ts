import type { InferOutput } from "valibot";
import { groupDigits } from "./format.ts";
import type { MemberState } from "./member.ts";
import type { rollbackPlan, run, runEntry, runFacts, runRow } from "./run-schemas.ts";

/** The status and output of one target of a run. */
export type RunRow = InferOutput<typeof runRow>;
/** A run as the API sends it. */
export type Run = InferOutput<typeof run>;
export type RunEntry = InferOutput<typeof runEntry>;
/** How a run has gone. The page makes all its sentences about a run from these. */
export type RunFacts = InferOutput<typeof runFacts>;
export type RunFailure = NonNullable<RunFacts["failure"]>;

export type RollbackPlan = InferOutput<typeof rollbackPlan>;
export type RollbackStep = RollbackPlan["steps"][number];

export function titleOf({ deploy, id, name }: Pick<Run, "deploy" | "id" | "name">): string {
  return deploy ? `${deploy.service} ${deploy.version}` : name || id;
}

export function kindOf({ deploy }: Pick<Run, "deploy">): "run" | "deploy" | "restart" {
  if (deploy === undefined) return "run";
  return deploy.restart ? "restart" : "deploy";
}

/** "2 ok, 1 failed" */
export function summarizeRun({ problem, results }: Pick<Run, "problem" | "results">): string {
  const counts = new Map<string, number>();
  for (const { status } of results) counts.set(status, (counts.get(status) ?? 0) + 1);
  const statuses = [...counts].map(([status, size]) => `${groupDigits(size)} ${status}`).join(", ");
  return [statuses, problem].filter(Boolean).join(". ");
}

/** Whether somebody has stopped the run, and no target had failed before. */
export function wasStopped({ failure }: RunFacts): boolean {
  return failure?.code === "interrupted" || failure?.code === "cancelled";
}

/** Returns the members that the run has missed. They include those that joined during the run, and have no result. */
export function missedBy({ problems }: Pick<RunFacts, "problems">): string[] {
  return problems.flatMap((problem) => (problem.code === "missed" ? problem.nodes : []));
}

/** Whether the deployed version itself has failed, so that a repeat of the deploy would not help. */
export function hasVersionFailed({ failure, problems }: RunFacts): boolean {
  const codes = ["script-failed", "unhealthy", "failed", "timeout"];
  return codes.includes(failure?.code ?? "") || problems.some(({ code }) => code === "service-fault");
}

/** Returns the progress of a run, and the phase of each target that has begun but not finished. */
export function progressOf({ results, waiting }: Pick<Run, "results" | "waiting">): NonNullable<RunEntry["progress"]> {
  const atWork = results.filter(({ status }) => runStates[status as keyof typeof runStates] === "leaving");
  const queued = results.filter(({ status }) => status === "waiting");
  return {
    targets: results.length,
    done: results.length - atWork.length - queued.length,
    phases: atWork.map(({ node, status }) => ({ node, phase: status })),
    waiting,
  };
}

/** Maps the status of a run or target to a member state, for shape and colour. An unlisted status shows as failed. */
export const runStates = {
  failed: "failed",
  unknown: "suspected",
  running: "leaving",
  draining: "leaving",
  restarting: "leaving",
  checking: "leaving",
  ok: "alive",
  waiting: "left",
  skipped: "left",
} as const satisfies Record<string, MemberState>;

/** Returns the shape and the word for a whole run. */
export function labelRun({ facts, state }: Pick<Run, "facts" | "state">): { state: MemberState; label: string } {
  if (state !== "running" && wasStopped(facts)) return { state: "suspected", label: "stopped" };
  return { state: runStates[state], label: state };
}
