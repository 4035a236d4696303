import { expect, test } from "vitest";
import { describeUnsignedCaller } from "./unsigned-caller.ts";

test.each([
  ["ann", "claimed:ann@lb-1"],
  ["", "claimed:lb-1"],
])("an unsigned caller with the user %j has the released form %j", (user, released) => {
  expect(describeUnsignedCaller(user, "lb-1")).toBe(released);
});
