import { expect, test } from "vitest";
import { describeExit } from "./script-exit.ts";

test.each([
  [0, null, undefined],
  [3, null, "exit status 3"],
  [null, "SIGTERM", "signal: terminated"],
])("exit code %s with signal %s keeps its released text", (code, signal, text) => {
  expect(describeExit(code, signal)).toBe(text);
});
