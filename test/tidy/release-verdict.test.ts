import { expect, test } from "vitest";
import { findProblems, type TestResult } from "../releases/verdict.ts";

const passed: TestResult = { file: "a", name: "a > one", state: "passed", message: "" };
const failed: TestResult = { ...passed, state: "failed", message: "expected 'new' to be 'old'" };
const other: TestResult = { ...passed, name: "a > two" };
const entry = ["a > one", "'new'"] as const;

test.each([
  ["a passing test is not a problem", [passed], [], true, []],
  ["an accepted difference is not a problem", [failed], [entry], true, []],
  ["a failure that is not an accepted difference is a breaking change", [failed], [], true, ["Breaks"]],
  [
    "an accepted difference does not excuse another failure of its test",
    [{ ...failed, message: "crash" }],
    [entry],
    true,
    ["Breaks"],
  ],
  ["an accepted difference whose test passes is reported as obsolete", [passed], [entry], false, ["No longer differs"]],
  [
    "an accepted difference whose test does not exist is reported as obsolete",
    [other],
    [entry],
    true,
    ["No longer differs"],
  ],
  ["an accepted difference stays valid if its file was not selected", [other], [entry], false, []],
  [
    "an accepted difference stays valid if its test was skipped",
    [other, { ...passed, state: "skipped" }],
    [entry],
    true,
    [],
  ],
  ["a run without tests fails", [{ ...passed, state: "skipped" }], [], true, ["No test has run"]],
  ["a test file that has not loaded the current build fails", [{ ...passed, file: "b" }], [], true, ["Did not use"]],
] as const)("in the release check, %s", (_, results, accepted, isComplete, problems) => {
  expect(findProblems({ results, witnessed: new Set(["a"]), isComplete }, accepted)).toEqual(
    problems.map((beginning) => expect.stringMatching(`^${beginning}`)),
  );
});
