import { isVersion } from "../../base/services.ts";
import type { RunRequest } from "../../rpc/runs.ts";
import type { RunReport, RunResult, RunState } from "./types.ts";

/** For a run that is over. Targets that were skipped because of an unknown result do not make it a failure. */
export function stateOf(ok: boolean, results: readonly RunResult[], isComplete = true): RunState {
  if (ok) return "ok";
  const isOpen = !isComplete || results.some(({ status }) => status === "unknown");
  return isOpen && results.every(({ status }) => ["ok", "skipped", "unknown"].includes(status)) ? "unknown" : "failed";
}

/** `former` is the other version that most targets had. */
export function describeDeploy(
  { Service: service, Version: version }: NonNullable<RunRequest["Deploy"]>,
  before: readonly { readonly Version: string }[],
) {
  const counts = new Map<string, number>();
  for (const { Version } of before)
    if (Version !== version && isVersion(Version)) counts.set(Version, (counts.get(Version) ?? 0) + 1);
  const [former] = [...counts].sort(([, a], [, b]) => b - a)[0] ?? [];
  return { service, version, ...(former && { former }) };
}

/** Returns the report as `serf run -format=json` prints it. */
export function runReportJson({ deploy, id, name, notes, ok, problem, results, state }: RunReport) {
  return {
    id,
    ok,
    problem,
    name,
    state,
    notes,
    deploy,
    results: results.map(({ node, status, exitCode, reason, output, outputCut, durationMs, phase }) => ({
      node,
      status,
      exit_code: exitCode ?? null,
      reason,
      output,
      output_cut: outputCut,
      duration_ms: durationMs,
      phase,
    })),
  };
}
