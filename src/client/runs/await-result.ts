import { formatDuration } from "../../base/duration.ts";
import { type RunRecord, type RunRequest, runReasons } from "../../rpc/runs.ts";
import type { SideLink } from "./side-link.ts";

const askEveryMs = 250;

export interface Patience {
  /** The longest silence. */
  readonly limitMs: number;
  /** The bytes of output that have arrived live. */
  readonly seenBytes: number;
  /** Resolves to false if the caller does not wait any more. */
  sleep(ms: number): Promise<boolean>;
}

/** Asks a target that keeps records until it has the result. That has only the output which the caller lacks. */
export async function awaitResult(
  side: SideLink,
  request: RunRequest,
  lost: RunRecord,
  patience: Patience,
): Promise<RunRecord> {
  const { limitMs, seenBytes, sleep } = patience;
  for (let heardMs = performance.now(); await sleep(askEveryMs); ) {
    const answer = await side.ask({ ...request, Action: "result" });
    const { Output: output, Run: facts } = answer;
    if (facts?.Phase === "") {
      const lacking = Math.max(facts.OutputBytes - seenBytes, facts.LateBytes);
      return { ...answer, Cut: lacking > output.length, Output: output.subarray(Math.max(0, output.length - lacking)) };
    }
    if (answer.Reason.startsWith(runReasons.noRecord))
      return { ...lost, Reason: "the member is back, but has no record of the run" };
    if (facts !== undefined) heardMs = performance.now();
    else if (performance.now() - heardMs >= limitMs)
      return { ...lost, Reason: `not back after ${formatDuration(limitMs)}: ${lost.Reason}` };
  }
  return lost;
}
