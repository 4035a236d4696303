/** The tests of releases that fail with today's build for a known reason. Mend every other failure. */

import type { Change } from "./changes.ts";

/**
 * `test` is the beginning of the file and titles, as the report prints them. The failure's message must contain
 * `shows`, so that the entry does not excuse another failure of the same test.
 */
export type Failure = readonly [test: string, shows: string | RegExp];

interface Difference {
  readonly versions: readonly string[];
  readonly reason: "wording" | "an addition" | "a corrected wrong result" | "an announced change";
  readonly what: string;
  readonly failures: readonly Failure[];
}

/**
 * These tests pass or fail by chance, or one announced change would fail many of them. So they are edited, and not
 * listed as failures. An edit takes the step that UPGRADING.md gives to users, or mends a race in the test.
 */
export const adaptations: readonly Change[] = [];

export const differences: readonly Difference[] = [];
