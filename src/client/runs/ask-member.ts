/** Sends the RPC command `run` for one member, and turns its records into output and a result. */

import { StringDecoder } from "node:string_decoder";
import { OutputTail } from "../../base/limits/output-tail.ts";
import type { RunStop } from "../../platform/run-codes.ts";
import { causeOfResult } from "../../rpc/run-facts.ts";
import { phaseOf } from "../../rpc/run-replies.ts";
import { type RunRecord, type RunRequest, resultRecord, statusOf } from "../../rpc/runs.ts";
import type { AgentLink } from "../connection.ts";
import type { RunResult } from "./types.ts";

const outputBytesMax = 1024 * 1024;
/** The limit on the output that is kept of all targets together. Each target gets an equal share. */
const allOutputBytesMax = 32 * outputBytesMax;

/** The cause of a result that the client makes up itself. `SideLink.ask` repeats a request that has this result. */
export const agentLost: RunStop = { code: "agent-lost", reason: "the connection to the local agent was lost" };
const notAwaited: RunStop = { code: "interrupted", reason: "the caller did not wait" };

/**
 * Sends the request, and resolves with the member's result record. `receive` gets the records that come before it.
 * Never rejects. The link must not reconnect, because a reconnect would send the request again.
 */
export function askMember(
  link: Pick<AgentLink, "open">,
  request: RunRequest,
  receive: (record: RunRecord) => void = () => undefined,
): Promise<RunRecord> {
  return new Promise((resolve) => {
    link.open("run", request, {
      accepted: () => undefined,
      rejected: ({ message }) => resolve(resultRecord("refused", message)),
      record: (record) => {
        if (record.Type === "result") resolve(record);
        else receive(record);
        return record.Type === "result";
      },
      closed: (failure) => {
        const { code, reason } = failure === undefined ? notAwaited : agentLost;
        resolve(resultRecord(request.Action === "dry-run" ? "unreachable" : "unknown", reason, { code }));
      },
    });
  });
}

/** Collects the output of one target, and keeps only its end if it is too long. `show` gets all of it as it arrives. */
export class MemberOutput {
  private readonly tail: OutputTail;
  private readonly decoder = new StringDecoder();
  private readonly show: (text: string) => void;

  constructor(targets: number, show: (text: string) => void = () => undefined) {
    this.tail = new OutputTail(Math.min(outputBytesMax, Math.floor(allOutputBytesMax / targets)));
    this.show = show;
  }

  get totalBytes(): number {
    return this.tail.totalBytes;
  }

  add(bytes: Uint8Array): void {
    this.tail.append(bytes);
    const text = this.decoder.write(bytes);
    if (text !== "") this.show(text);
  }

  /** Adds the output of the last record, and returns the result. */
  toResult(node: string, record: RunRecord): RunResult {
    this.add(record.Output);
    const rest = this.decoder.end();
    if (rest !== "") this.show(rest);
    const phase = phaseOf(record);
    return {
      node,
      status: statusOf(record),
      ...causeOfResult(record),
      exitCode: record.ExitCode < 0 ? undefined : record.ExitCode,
      reason: record.Reason,
      output: new StringDecoder().end(this.tail.bytes()),
      outputCut: record.Cut || this.tail.isCut,
      durationMs: record.DurationMs,
      ...(phase && { phase }),
    };
  }
}
