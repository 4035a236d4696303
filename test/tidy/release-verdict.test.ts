import { expect, test } from "vitest";
import { judge, type TestResult } from "../releases/verdict.ts";

const passed: TestResult = { file: "a", name: "a > one", state: "passed", message: "" };
const failed: TestResult = { ...passed, state: "failed", message: "expected 'new' to be 'old'" };
const other: TestResult = { ...passed, name: "a > two" };
const entry = ["a > one", "'new'"] as const;

test.each([
  ["a test that passes is no problem", [passed], [], true, []],
  ["an accepted difference is no problem", [failed], [entry], true, []],
  ["any other failure is a break", [failed], [], true, ["Breaks"]],
  [
    "an entry does not excuse another failure of its test",
    [{ ...failed, message: "crash" }],
    [entry],
    true,
    ["Breaks"],
  ],
  ["an entry whose test passes must go", [passed], [entry], false, ["No longer differs"]],
  ["an entry whose test does not exist must go", [other], [entry], true, ["No longer differs"]],
  ["an entry stays if its file was not asked for", [other], [entry], false, []],
  ["an entry stays if its test was skipped", [other, { ...passed, state: "skipped" }], [entry], true, []],
  ["a run without tests fails", [{ ...passed, state: "skipped" }], [], true, ["No test has run"]],
  ["a file that has not loaded today's build fails", [{ ...passed, file: "b" }], [], true, ["Did not use"]],
] as const)("%s", (_, results, accepted, isComplete, problems) => {
  expect(judge({ results, witnessed: new Set(["a"]), isComplete }, accepted)).toEqual(
    problems.map((beginning) => expect.stringMatching(`^${beginning}`)),
  );
});
