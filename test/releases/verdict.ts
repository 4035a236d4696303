/** Judges the results of a release's tests with today's build. */

import type { Failure } from "./differences.ts";

export interface TestResult {
  readonly file: string;
  /** The file and the titles. An error outside of tests has only the file. */
  readonly name: string;
  readonly state: "passed" | "failed" | "skipped";
  readonly message: string;
}

export interface TestRun {
  readonly results: readonly TestResult[];
  /** The files during which today's build was loaded. */
  readonly witnessed: ReadonlySet<string>;
  /** False if only some files were asked for. */
  readonly isComplete: boolean;
}

/** Returns the problems of a run. `accepted` has the listed failures of its release. */
export function findProblems({ results, witnessed, isComplete }: TestRun, accepted: readonly Failure[]): string[] {
  const ran = results.filter(({ state }) => state !== "skipped");
  const failed = ran.filter(({ state }) => state === "failed");
  const breaks = failed.filter((result) => !accepted.some((entry) => excuses(entry, result)));
  const isOutdated = (entry: Failure) => {
    const own = results.filter(({ name }) => name.startsWith(entry[0]));
    if (own.length === 0) return isComplete;
    return !own.some((result) => result.state === "skipped" || breaks.includes(result) || excuses(entry, result));
  };
  return [
    ...(ran.length === 0 ? ["No test has run."] : []),
    ...[...new Set(ran.map(({ file }) => file))]
      .filter((file) => !witnessed.has(file))
      .map((file) => `Did not use today's build: ${file}`),
    ...breaks.map(({ name, message }) => `Breaks: ${name}\n${message.replace(/^/gm, "    ")}`),
    ...accepted
      .filter(isOutdated)
      .map((entry) => `No longer differs, so delete it from differences.ts: ${entry.join(": ")}`),
  ];
}

function excuses([test, shows]: Failure, { name, state, message }: TestResult): boolean {
  if (state !== "failed" || !name.startsWith(test)) return false;
  return typeof shows === "string" ? message.includes(shows) : shows.test(message);
}
