/**
 * Translates a caller's steps and a target's replies to and from the released records. These have one status for several
 * states, and only the English reason tells them apart. No other file of a caller compares reasons.
 */

import { type RunPhase, type RunRecord, type RunRequest, runPhases, runReasons } from "./runs.ts";

/** What a caller asks of one target. "try" changes nothing, and "reserve" keeps the handler for the run. */
export type CallerStep =
  | "try"
  | "reserve"
  | "renew"
  | "drain"
  | "undrain"
  | "run"
  | "result"
  | "revisit"
  | "visit"
  | "release";

export type ReplyKind =
  /** To "try" and "reserve": the script would run, or a deploy skips this target. */
  | "would-run"
  | "has-version"
  | "renewed"
  | "draining"
  | "released"
  /** The script does not start here, because the run was cancelled or stopped. */
  | "skipped"
  /** The key is trusted, but the request cannot start a script here. */
  | "no-ticket"
  /** Another run has taken the handler. */
  | "reservation-lost"
  | "refused"
  | "unreachable"
  | "no-record"
  /** The script is under way, or contact was lost. */
  | "unknown"
  /** The script has ended. */
  | "ended";

/** A reason of the caller itself has these words if a pool is too small. Results carry only the text. */
export const belowMinimum = "-min-available is";

export function stepFields(step: CallerStep): Pick<RunRequest, "Action" | "Hold"> {
  const isTrial = step === "try" || step === "reserve";
  return { Action: isTrial ? "dry-run" : step, Hold: step === "reserve" };
}

export function kindOfReply({
  Cancelled,
  Reason,
  Status,
}: Pick<RunRecord, "Cancelled" | "Reason" | "Status">): ReplyKind {
  if (Reason === runReasons.hasVersion) return "has-version";
  switch (Status) {
    case "skipped":
      return skippedKinds.get(Reason) ?? "skipped";
    case "refused":
      if (Reason === runReasons.noTicket) return "no-ticket";
      return Cancelled ? "reservation-lost" : "refused";
    case "unreachable":
      return "unreachable";
    case "ok":
    case "failed":
    case "timeout":
      return "ended";
    default:
      return Reason.startsWith(runReasons.noRecord) ? "no-record" : "unknown";
  }
}

/** As `kindOfReply`, for a result in a report. */
export function kindOfResult({ reason, status }: { readonly reason: string; readonly status: string }): ReplyKind {
  return kindOfReply({ Cancelled: false, Reason: reason, Status: status });
}

/** Whether a run has stopped because a pool would have had too few instances. */
export function isBelowMinimum({ reason }: { readonly reason: string }): boolean {
  return reason.includes(belowMinimum);
}

/** Returns why no more scripts may start, if the reply to this step says so. */
export function whyRunStops(step: CallerStep, node: string, reply: RunRecord): string | undefined {
  const { Cancelled, Reason } = reply;
  if (!Cancelled) return undefined;
  if (step === "renew" && kindOfReply(reply) === "reservation-lost") return `stopped, because ${node} is ${Reason}`;
  // A script can end by itself at the moment that it is cancelled.
  return step === "run" && !Reason.startsWith(runReasons.cancelledBy) ? "cancelled" : Reason;
}

/** Returns undefined for a run that is over. Targets of 0.3.0 name the phase only in the reason. */
export function phaseOf({ Reason, Run }: RunRecord): RunPhase | undefined {
  const named = Run?.Phase ?? (Reason === runReasons.running ? "running" : "");
  return runPhases.find((phase) => phase === named);
}

/** Targets of 0.4.0 refuse a trusted key if the request is only a try. Returns the reply of later ones. */
export function withTrustedKey(reply: RunRecord): RunRecord {
  return kindOfReply(reply) === "no-ticket" ? { ...reply, Status: "skipped", Reason: runReasons.wouldRun } : reply;
}

const skippedKinds: ReadonlyMap<string, ReplyKind> = new Map([
  [runReasons.wouldRun, "would-run"],
  [runReasons.held, "renewed"],
  [runReasons.draining, "draining"],
  [runReasons.released, "released"],
]);
