import { expect, test } from "vitest";
import { abridge, listAbridged } from "./abridge.ts";

test("a list within its limit stays whole, and a longer one counts the rest", () => {
  expect([abridge([..."ab"], 2), abridge([..."abcd"], 2)]).toEqual([[..."ab"], ["a", "b", "2 more"]]);
  expect(["", "ab", "abc"].map((names) => listAbridged([...names], 2))).toEqual(["", "a, b", "a, b and 1 more"]);
  expect(listAbridged([..."abcd"], 2, "; ", "; and ")).toBe("a; b; and 2 more");
});
