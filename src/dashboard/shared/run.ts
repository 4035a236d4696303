import type { InferOutput } from "valibot";
import { groupDigits } from "./format.ts";
import type { MemberState } from "./member.ts";
import type { rollbackPlan, run, runEntry, runRow } from "./run-schemas.ts";

/** The status and output of one target of a run. */
export type RunRow = InferOutput<typeof runRow>;
/** A run as the API sends it. */
export type Run = InferOutput<typeof run>;
export type RunEntry = InferOutput<typeof runEntry>;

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

/** Returns the counts by status in a text of `summarizeRun`. The history stores only that text. */
export function countsInSummary(summary: string): Map<string, number> {
  const [counts = ""] = summary.split(". ");
  const parts = [...counts.matchAll(/(?:^|, )([\d,]+) (\w+)(?=, |$)/g)];
  return new Map(parts.map(([, size, status]) => [status!, Number(size!.replaceAll(",", ""))]));
}

/** A failure's reason is cut to this length, because it comes from a member and can be very long. */
const reasonLengthMax = 600;

/**
 * Names the first member whose script or check has failed, and why. If a run has failed without such a member, names
 * the first member that has refused it or was unreachable, or else the first that was skipped.
 */
export function explainFailure({ results, state }: Pick<Run, "results" | "state">): { reason: string } | undefined {
  const kinds = [["failed", "timeout"], ...(state === "failed" ? [["refused", "unreachable"], ["skipped"]] : [])];
  const [first] = kinds.flatMap((kind) => results.find(({ status }) => kind.includes(status)) ?? []);
  return first && { reason: `${first.node}: ${first.reason}`.slice(0, reasonLengthMax) };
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
