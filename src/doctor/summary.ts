/** The verdict and the summary of a diagnosis. */

import { plural } from "../base/text/plural.ts";
import type { Diagnosis, Finding } from "./finding.ts";

type Outcome = Pick<Diagnosis, "findings" | "examinedCount" | "memberCount">;

export function verdictOf(findings: readonly Finding[]): Diagnosis["verdict"] {
  if (countProblems(findings) > 0) return "problems";
  return findings.some(({ severity }) => severity === "unexamined") ? "incomplete" : "healthy";
}

/** Returns the summary for JSON and pipes. */
export function writeSummary({ findings, examinedCount, memberCount }: Outcome): string {
  return `${describeVerdict(findings)} Members examined in full: ${examinedCount} of ${memberCount}.`;
}

/** Returns the summary for a page or a terminal. It counts the members only if some were not examined. */
export function writeShortSummary(outcome: Outcome): string {
  return outcome.examinedCount === outcome.memberCount ? describeVerdict(outcome.findings) : writeSummary(outcome);
}

function describeVerdict(findings: readonly Finding[]): string {
  switch (verdictOf(findings)) {
    case "problems":
      return `Found ${plural(countProblems(findings), "problem")}.`;
    case "incomplete":
      return "The examination is incomplete. The examined parts show no problem.";
    case "healthy":
      return "Found no problem.";
  }
}

function countProblems(findings: readonly Finding[]): number {
  return findings.filter(({ severity }) => severity === "problem").length;
}
