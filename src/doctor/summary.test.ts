import { expect, test } from "vitest";
import { writeShortSummary } from "./summary.ts";

test.each([
  [4, "Found no problem."],
  [3, "Found no problem. Members examined in full: 3 of 4."],
])("the short summary for %i of 4 examined members is %j", (examined, wanted) => {
  expect(writeShortSummary({ findings: [], examinedCount: examined, memberCount: 4 })).toBe(wanted);
});
