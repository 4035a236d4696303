import type { InferOutput } from "valibot";
import type { run, runEntry, runRow } from "../schemas.ts";
import type { MemberState } from "./member.ts";

/** One member of a run. */
export type RunRow = InferOutput<typeof runRow>;
/** A run as the API sends it. */
export type Run = InferOutput<typeof run>;
/** A run in the list of all runs. */
export type RunEntry = InferOutput<typeof runEntry>;

export function titleOf({ deploy, id, name }: Pick<Run, "deploy" | "id" | "name">): string {
  return deploy ? `${deploy.service} ${deploy.version}` : name || id;
}

/** "2 ok, 1 failed" */
export function summarizeRun({ problem, results }: Pick<Run, "problem" | "results">): string {
  const counts = new Map<string, number>();
  for (const { status } of results) counts.set(status, (counts.get(status) ?? 0) + 1);
  const statuses = [...counts].map(([status, size]) => `${size.toLocaleString("en")} ${status}`).join(", ");
  return [statuses, problem].filter(Boolean).join(". ");
}

/** The shape and colour of each status. All others are failures. */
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
