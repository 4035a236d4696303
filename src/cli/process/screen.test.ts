import { expect, test } from "vitest";
import { typedKey } from "./screen.ts";

test.each([
  ["k", "k"],
  ["q\r", "q"],
  ["kd\u0003", "\u0003"],
  ["./serf members\r", undefined],
  ["\u001b[d", undefined],
])("the input %j presses the key %j", (input, key) => {
  expect(typedKey(input)).toBe(key);
});
