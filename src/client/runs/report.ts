import type { RunReport } from "./types.ts";

/** Returns the report as `serf run -format=json` prints it. */
export function runReportJson({ id, ok, problem, results }: RunReport) {
  return {
    id,
    ok,
    problem,
    results: results.map(({ node, status, exitCode, reason, output, outputCut, durationMs }) => ({
      node,
      status,
      exit_code: exitCode ?? null,
      reason,
      output,
      output_cut: outputCut,
      duration_ms: durationMs,
    })),
  };
}
