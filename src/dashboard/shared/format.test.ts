import { expect, test } from "vitest";
import { formatAge } from "./format.ts";

test.each([
  [-5_000, "1s ago"],
  [59_999, "59s ago"],
  [60_000, "1m ago"],
  [7_200_000, "2h ago"],
  [90_000_000, "1d ago"],
])("an age of %d ms is displayed as %s", (passedMs, text) => {
  expect(formatAge(1_000_000, 1_000_000 + passedMs)).toBe(text);
});
