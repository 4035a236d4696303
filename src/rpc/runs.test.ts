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

test("a target that would take a deploy for a plain run does not get it", () => {
  const request = runRequest("run", "1", { Deploy: { Force: false, Service: "shop", Version: "1" } });
  expect([whyTooOld(request, 2), whyTooOld(request, 3)]).toEqual(["a deploy needs serf-ts 0.5.0 or later", undefined]);
});
