import { expect, test } from "vitest";
import { runRequest, whyTooOld } from "./runs.ts";

test.each([
  ["-drain", { DrainMs: 1 }],
  ["-wait-restart", { RestartTimeoutMs: 1 }],
  ["-sign", { Signs: true }],
])("a run with %s is refused for an agent that would ignore the flag", (flag, fields) => {
  const request = runRequest("run", "1", fields);
  expect(whyTooOld(request, 0)).toContain(`${flag} needs serf-ts 0.4.0`);
  expect([whyTooOld(request, 2), whyTooOld(runRequest("run", "1"), 0)]).toEqual([undefined, undefined]);
});
