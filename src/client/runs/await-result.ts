import { formatDuration } from "../../base/go/duration.ts";
import { causeOfReply } from "../../rpc/run-facts.ts";
import { stepFields } from "../../rpc/run-replies.ts";
import type { RunRecord, RunRequest } from "../../rpc/runs.ts";
import type { RunSession } from "./run-session.ts";
import { silenceLimitMsOf } from "./run-spec.ts";

const askEveryMs = 250;

/**
 * Polls a target for its result after contact was lost. `lostRecord` is the result to report if the target does not
 * return. The caller has received `seenBytes` of output already, so the result has only the output after those bytes.
 */
export async function awaitResult(
  session: RunSession,
  request: RunRequest,
  lostRecord: RunRecord,
  seenBytes: number,
): Promise<RunRecord> {
  const limitMs = silenceLimitMsOf(session.spec.options);
  for (let lastAnswerMs = performance.now(); await session.sleepUnlessDetached(askEveryMs);) {
    const answer = await session.side.ask({ ...request, ...stepFields("result") });
    const { Output: output, Run: facts } = answer;
    if (facts?.Phase === "") {
      const missingBytes = Math.max(facts.OutputBytes - seenBytes, facts.LateBytes);
      const unseen = output.subarray(Math.max(0, output.length - missingBytes));
      return { ...answer, Cut: missingBytes > output.length, Output: unseen };
    }
    if (causeOfReply(answer).code === "no-record")
      return { ...lostRecord, Cause: { Code: "lost" }, Reason: "the member is back, but has no record of the run" };
    if (facts !== undefined) lastAnswerMs = performance.now();
    else if (performance.now() - lastAnswerMs >= limitMs)
      return {
        ...lostRecord,
        Cause: { Code: "lost" },
        Reason: `not back after ${formatDuration(limitMs)}: ${lostRecord.Reason}`,
      };
  }
  return lostRecord;
}
