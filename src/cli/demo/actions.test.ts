import { expect, test } from "vitest";
import { nextVersion } from "./actions.ts";

test.each([
  ["1.0 1.0", "1.1"],
  ["1.0 2.0", "2.1"],
  ["1.10 1.9", "1.11"],
  ["2.0.9", "2.0.10"],
  ["1.0 blue", "blue.1"],
])("after the versions %j, the demo deploys %j", (served, next) => {
  expect(nextVersion(served.split(" "))).toBe(next);
});
