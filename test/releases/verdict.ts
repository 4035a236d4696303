/** Judges the results of a release's tests with today's build. */

import type { Difference } from "./differences.ts";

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

/** Returns the problems of a run. `accepted` has the differences of its release. */
export function judge({ results, witnessed, isComplete }: TestRun, accepted: readonly Difference[]): string[] {
  const ran = results.filter(({ state }) => state !== "skipped");
  const isAccepted = ({ name, message }: TestResult) =>
    accepted.some(({ test, shows }) => test === name && message.includes(shows));
  const isOutdated = ({ test }: Difference) => {
    const states = results.filter(({ name }) => name === test).map(({ state }) => state);
    return states.length === 0 ? isComplete : states.every((state) => state === "passed");
  };
  return [
    ...(ran.length === 0 ? ["No test has run."] : []),
    ...[...new Set(ran.map(({ file }) => file))]
      .filter((file) => !witnessed.has(file))
      .map((file) => `Did not use today's build: ${file}`),
    ...ran
      .filter((result) => result.state === "failed" && !isAccepted(result))
      .map(({ name, message }) => `Breaks: ${name}\n${message.replace(/^/gm, "    ")}`),
    ...accepted.filter(isOutdated).map(({ test }) => `No longer differs, so delete it from differences.ts: ${test}`),
  ];
}
