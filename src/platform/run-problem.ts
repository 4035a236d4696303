/**
 * Writes the sentences that describe how a run has ended. Members store them, and commands of 1.1.0 parse them. So to
 * show better words, change `displayProblem`.
 */

import type { RunProblem } from "./run-codes.ts";

const installedPrefix = "the members have the version, but ";
const namedMembersMax = 8;

/** Returns the problem of a deploy whose scripts have all succeeded, but whose service does not work for clients. */
export function describeServiceFault(fault: string): string {
  return installedPrefix + fault;
}

/** Returns the reason for the targets that a run skips because it has given up. `cause` is such as "1 failure". */
export function describeRunStop(cause: string): string {
  return `stopped after ${cause}`;
}

/** Returns the problem of a run that has missed these members, if there are any. */
export function missedProblem(nodes: readonly string[]): RunProblem | undefined {
  if (nodes.length === 0) return undefined;
  return { code: "missed", nodes, text: `The run has missed ${nodes.slice(0, namedMembersMax).join(", ")}.` };
}

/** Returns the problem of a past run for which only `reported` of its targets have sent their record. */
export function missingReportsProblem(targets: number, reported: number): RunProblem {
  const text = `The run had ${targets} targets. Only ${reported} reported it.`;
  return { code: "missing-reports", targets, reported, text };
}

/** Returns a problem in the words that people see. `beforeFault` introduces a service fault. */
export function displayProblem(problem: RunProblem, beforeFault: string): string {
  if (problem.code === "service-fault") return beforeFault + problem.fault;
  if (problem.code !== "missing-reports") return problem.text;
  return `No result from ${problem.targets - problem.reported} of ${problem.targets} targets`;
}
