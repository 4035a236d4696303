import { expect, test } from "vitest";
import { withFinalResult } from "./final-result.ts";

test.each([
  ["999 ok", "1,000 ok", "1,000 ok"],
  ["1 unknown, 2 skipped", "1 failed, 2 skipped", "1 failed, 2 skipped"],
  ["3 ok", "2 ok", "3 ok"],
  ["1 failed, 1 ok", "1 failed, 1 unknown", "1 failed, 1 ok"],
])("if the members report %j and the history has %j, the result is %j", (summary, recorded, wanted) => {
  const run = { id: "a", state: "failed", summary } as const;
  const end = { ...run, kind: "run", name: "deploy", timeMs: 0, summary: recorded } as const;
  expect(withFinalResult(run, [end]).summary).toBe(wanted);
});
