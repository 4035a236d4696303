/** The vocabulary of the command `run`. Agents pass its request and its records on to each other. */

import { emptyBytes } from "../base/bytes.ts";
import type { RecordOf, RequestOf } from "./commands.ts";

export type RunRequest = RequestOf<"run">;
export type RunRecord = RecordOf<"run">;

export const runPayloadBytesMax = 16 * 1024 * 1024;
export const runPayloadTooLarge = "the payload is larger than 16 MiB. Send a URL that the script downloads";
/** The longest time limit and pause: 24 hours. */
export const runWaitMsMax = 24 * 3600 * 1000;

/**
 * How a run ended on one member.
 *
 * - `ok`: the script exited with 0, and the checks passed if the run waited for them.
 * - `failed`: the script failed, or the checks did not pass.
 * - `timeout`: the script was stopped at its time limit.
 * - `refused`, `unreachable`, `skipped`: the script did not start.
 * - `unknown`: the script may have run, or may still be running.
 */
export type RunStatus = "ok" | "failed" | "timeout" | "refused" | "unreachable" | "unknown" | "skipped";

export const runStatuses: readonly RunStatus[] = [
  "ok",
  "failed",
  "timeout",
  "refused",
  "unreachable",
  "unknown",
  "skipped",
];

/** "ready" asks the calling agent for the payload, and does not reach clients. "result" is the last record. */
type RecordType = "ready" | "started" | "output" | "checking" | "result";

export function runRecord(Type: RecordType, fields: Partial<RunRecord> = {}): RunRecord {
  return {
    Cut: false,
    DurationMs: 0,
    ExitCode: -1,
    Output: emptyBytes,
    Reason: "",
    Status: "",
    Targets: 0,
    Type,
    ...fields,
  };
}

export function resultRecord(Status: RunStatus, Reason: string, fields: Partial<RunRecord> = {}): RunRecord {
  return runRecord("result", { Reason, Status, ...fields });
}
