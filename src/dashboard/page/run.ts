import type { MemberState } from "./member.ts";

/** One member of a run. */
export interface RunRow {
  readonly node: string;
  /** "waiting", "draining", "running", "restarting" or "checking", and then a status of `serf run`. */
  readonly status: string;
  readonly exitCode?: number | undefined;
  readonly reason: string;
  readonly output: string;
  /** The beginning of the output is missing. */
  readonly outputCut: boolean;
  readonly durationMs: number;
}

/** A run as the API sends it. */
export interface Run {
  readonly id: string;
  /** Empty if only members of 0.3.0 remember the run. */
  readonly name: string;
  readonly state: "running" | "ok" | "failed" | "unknown";
  readonly dryRun: boolean;
  readonly deploy?:
    | { readonly service: string; readonly version: string; readonly former?: Readonly<Record<string, string>> }
    | undefined;
  readonly notes?: readonly string[] | undefined;
  /** As in `RunEntry`. Absent if only members of 0.3.0 remember the run. */
  readonly startedMs?: number | undefined;
  readonly by?: string | undefined;
  /** Set while this server can keep further scripts from starting. */
  readonly stoppable?: true | undefined;
  readonly problem: string;
  readonly results: readonly RunRow[];
}

/** A run in the list of all runs. */
export interface RunEntry extends Pick<Run, "id" | "name" | "state" | "deploy"> {
  readonly startedMs: number;
  /** A verified signer, or a name that begins with "claimed:". */
  readonly by: string;
  readonly summary: string;
}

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
