/**
 * The page's words for a run, made from its facts. The API and the history also have `summary` and `reason`, whose
 * words stay as they are for programs.
 */

import { listAbridged } from "../../base/text/abridge.ts";
import { type RunCaller, stopCodes } from "../../platform/run-codes.ts";
import { displayProblem } from "../../platform/run-problem.ts";
import type { EventText, RunEvent } from "./cluster-event.ts";
import { groupDigits, shortVersion } from "./format.ts";
import { kindOf, type RunFacts, type RunFailure, titleOf, wasStopped } from "./run.ts";

const namedMembersMax = 3;

/** "ann on lb-1". `unsignedMark` follows a caller without a signature. */
export function nameCaller({ from, signer, user }: RunCaller, unsignedMark = ""): string {
  return signer === "" ? `${user && `${user} on `}${from}${unsignedMark}` : `${signer} (signed)`;
}

/** "2 ok, web-1 was down" */
export function describeOutcome({ counts, problems, unfinished }: RunFacts): string {
  const down = unfinished["was-down"] ?? [];
  const parts = Object.entries(counts).flatMap(([status, size]) => {
    const others = status === "unreachable" ? size - down.length : size;
    return others > 0 ? `${groupDigits(others)} ${status}` : [];
  });
  if (down.length > 0) parts.push(describeDown(down));
  const showsGaps = Object.keys(counts).some((status) => status !== "ok");
  const remarks = problems
    .filter(({ code }) => !showsGaps || (code !== "missed" && code !== "missing-reports"))
    .map((problem) => displayProblem(problem, "The version is installed, but "));
  return shortVersion([parts.join(", "), ...remarks].filter(Boolean).join(". "));
}

export function describeDown(nodes: readonly string[]): string {
  return `${listAbridged(nodes, namedMembersMax)} ${nodes.length === 1 ? "was" : "were"} down`;
}

/** Returns the words after a target's name. */
export function describeResult({ by, code, reason, status }: RunFailure, unsignedMark = ""): string {
  if (code === "was-down") return "was down";
  if (code === "lost") return "stopped answering during the run";
  if (by !== undefined) return `cancelled by ${nameCaller(by, unsignedMark)}`;
  if (status === "skipped" && code === "interrupted") return "did not start, because the run was stopped";
  if (code === "too-many-failures") return "did not start, because the run stopped after a failure";
  return shortVersion(reason) || (status === "unknown" ? "no result" : "");
}

/** Says why a run is not ok, such as "web-1: no database". Returns "" if no target explains that. */
export function describeFailure(facts: RunFacts): string {
  const { failure } = facts;
  if (failure === undefined || failure.code === "was-down") return "";
  const { by, code, lastLine, node, reason, status } = failure;
  if (wasStopped(facts)) return `Stopped by ${by ? nameCaller(by) : "its caller"}`;
  if (code === "lost") return `${node} ${describeResult(failure)}`;
  if (failure.check) return `The new instance ${describeFailedCheck(failure)}`;
  // A skipped target is not at fault. Its reason describes the whole run.
  if (status === "skipped" && stopCodes.some((one) => one === code)) return shortVersion(reason);
  return `${node}: ${lastLine ?? (describeResult(failure) || status)}`;
}

/** "failed its health check on web-1: HTTP 500, no database" */
export function describeFailedCheck({ check, node }: RunFailure): string {
  return `failed its health check on ${node}: ${[check?.result, check?.output].filter(Boolean).join(", ")}`;
}

/** Returns the row of a run among the events. */
export function describeRunRow(event: RunEvent): Required<Omit<EventText, "lead">> {
  const { facts, state } = event;
  const what = state === "running" ? "started" : `ended: ${describeOutcome(facts).replace(/\.$/, "")}`;
  return {
    names: [shortVersion(titleOf(event))],
    text: `${kindOf(event)} ${what}${facts.caller ? `, by ${nameCaller(facts.caller)}` : ""}`,
    payload: state === "running" ? "" : describeFailure(facts),
  };
}
