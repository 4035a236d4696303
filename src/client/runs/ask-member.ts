/** Sends the RPC command `run` for one member, and turns its records into progress and a result. */

import { StringDecoder } from "node:string_decoder";
import { OutputTail } from "../../base/output-tail.ts";
import { type RunRecord, type RunRequest, resultRecord, runStatuses } from "../../rpc/runs.ts";
import type { AgentLink } from "../connection.ts";
import type { RunProgress, RunResult } from "./types.ts";

const outputBytesMax = 1024 * 1024;
const allOutputBytesMax = 32 * outputBytesMax;

export interface MemberAnswer {
  readonly result: RunResult;
  /** The number of targets that the run had, or 0 if the member does not know the run. */
  readonly targets: number;
}

/** Never rejects. The link must not reconnect, because it would send the request again. */
export function askMember(
  link: Pick<AgentLink, "open">,
  request: RunRequest,
  report: (progress: RunProgress) => void = () => undefined,
): Promise<MemberAnswer> {
  const { Node: node } = request;
  const tail = new OutputTail(Math.min(outputBytesMax, Math.floor(allOutputBytesMax / request.Targets)));
  const decoder = new StringDecoder();
  const show = (text: string): void => {
    if (text !== "") report({ kind: "output", node, text });
  };
  return new Promise((resolve) => {
    const record = (received: RunRecord): boolean => {
      const { Type: kind, Output: output } = received;
      tail.append(output);
      show(decoder.write(output));
      if (kind === "started" || kind === "checking") report({ kind, node });
      if (kind !== "result") return false;
      show(decoder.end());
      resolve({ result: toResult(node, received, tail), targets: received.Targets });
      return true;
    };
    link.open("run", request, {
      accepted: () => undefined,
      rejected: ({ message }) => record(resultRecord("refused", message)),
      record,
      closed: (failure) => {
        const reason = failure === undefined ? "the caller did not wait" : "the connection to the local agent was lost";
        record(resultRecord(request.Action === "dry-run" ? "unreachable" : "unknown", reason));
      },
    });
  });
}

function toResult(node: string, record: RunRecord, tail: OutputTail): RunResult {
  return {
    node,
    status: runStatuses.find((status) => status === record.Status) ?? "unknown",
    exitCode: record.ExitCode < 0 ? undefined : record.ExitCode,
    reason: record.Reason,
    output: new StringDecoder().end(tail.bytes()),
    outputCut: record.Cut || tail.isCut,
    durationMs: record.DurationMs,
  };
}
