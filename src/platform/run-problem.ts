/**
 * Writes the sentences that describe how a run has ended. Members store them, and commands of 1.1.0 parse them. So to
 * show better words, change `displayProblem`.
 */

import type { RunProblem } from "./run-codes.ts";

const installedPrefix = "the members have the version, but ";
const stoppedPrefix = "stopped after";
const missingReportsPattern = /The run had (\d+) targets\. Only (\d+) reported it\./;
const namedMembersMax = 8;

/** Returns the problem of a deploy whose scripts have all succeeded, but whose service does not work for clients. */
export function describeServiceFault(fault: string): string {
  return installedPrefix + fault;
}

/** Returns the `fault` that was given to `describeServiceFault`, if such a problem is anywhere in `text`. */
export function serviceFaultIn(text: string): string | undefined {
  return text.split(installedPrefix)[1];
}

/** Returns the reason for the targets that a run skips because it has given up. `cause` is such as "1 failure". */
export function describeRunStop(cause: string): string {
  return `${stoppedPrefix} ${cause}`;
}

/** Whether a target's reason comes from `describeRunStop`. */
export function isRunStop(reason: string): boolean {
  return reason.startsWith(stoppedPrefix);
}

/** Returns the problem of a run that has missed these members, if there are any. */
export function missedProblem(nodes: readonly string[]): RunProblem | undefined {
  if (nodes.length === 0) return undefined;
  return { code: "missed", nodes, text: `The run has missed ${nodes.slice(0, namedMembersMax).join(", ")}.` };
}

/** Returns the members that a sentence of `describeMissed` in `text` names. */
export function missedIn(text: string): string[] {
  return /The run has missed (.+?)\.(?: |$)/.exec(text)?.[1]?.split(", ") ?? [];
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

/** Returns the number of targets without a record, if `text` has a problem of `describeMissingReports`. */
export function countMissingReports(text: string): number | undefined {
  const match = missingReportsPattern.exec(text);
  return match ? Number(match[1]) - Number(match[2]) : undefined;
}

/**
 * Returns a text such as "web-1 was down", if the members that a run has missed explain all its missing records. A run
 * also misses the members that it skips, but those have a record and were not down.
 */
export function describeDownMembers(text: string): { readonly count: number; readonly text: string } | undefined {
  const missed = missedIn(text);
  if (countMissingReports(text) !== missed.length) return undefined;
  return { count: missed.length, text: `${missed.join(", ")} ${missed.length === 1 ? "was" : "were"} down` };
}

/** Rewords the problems in `text` for display. `beforeFault` replaces the words that introduce a service fault. */
export function rewordProblem(text: string, beforeFault: string): string {
  return text
    .replace(installedPrefix, beforeFault)
    .replace(/no member sees (\S+) work/g, "$1 fails from every member")
    .replace(missingReportsPattern, (_, all, reported) => `No result from ${all - reported} of ${all} targets`);
}
