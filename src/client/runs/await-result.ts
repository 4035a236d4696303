import { formatDuration } from "../../base/go/duration.ts";
import { kindOfReply, stepFields } from "../../rpc/run-replies.ts";
import type { RunRecord, RunRequest } from "../../rpc/runs.ts";
import type { SideLink } from "./side-link.ts";

const askEveryMs = 250;

export interface Patience {
  /** The longest time that the target may be silent. */
  readonly limitMs: number;
  /** The number of output bytes that the caller received before contact was lost. */
  readonly seenBytes: number;
  /** Sleeps. Resolves to false if the caller of the run has stopped waiting for results. */
  sleep(ms: number): Promise<boolean>;
}

/** Asks a target for its result after contact was lost. The result omits output that the caller already has. */
export async function awaitResult(
  side: SideLink,
  request: RunRequest,
  lost: RunRecord,
  patience: Patience,
): Promise<RunRecord> {
  const { limitMs, seenBytes, sleep } = patience;
  for (let heardMs = performance.now(); await sleep(askEveryMs); ) {
    const answer = await side.ask({ ...request, ...stepFields("result") });
    const { Output: output, Run: facts } = answer;
    if (facts?.Phase === "") {
      const lacking = Math.max(facts.OutputBytes - seenBytes, facts.LateBytes);
      const unseen = output.subarray(Math.max(0, output.length - lacking));
      return { ...answer, Cut: lacking > output.length, Output: unseen };
    }
    if (kindOfReply(answer) === "no-record")
      return { ...lost, Reason: "the member is back, but has no record of the run" };
    if (facts !== undefined) heardMs = performance.now();
    else if (performance.now() - heardMs >= limitMs)
      return { ...lost, Reason: `not back after ${formatDuration(limitMs)}: ${lost.Reason}` };
  }
  return lost;
}
