import { expect, test } from "vitest";
import { isExcused } from "../faults/pools/verdict.ts";

const breakages = [{ backend: "web-1", beganMs: 10_000, doneMs: 10_100 }];

test.each([
  ["a download at the backend without power is excused", { backend: "web-1", beganMs: 0 }, true],
  ["a download at another backend is not excused", { backend: "web-2", beganMs: 0 }, false],
  [
    "a request that failed before the power loss is not excused",
    { backend: "web-1", beganMs: 0, endedMs: 9_000 },
    false,
  ],
  ["a timeout before the failure is detected is excused", { beganMs: 20_000 }, true],
  ["a timeout after the detection time is not excused", { beganMs: 26_000 }, false],
  ["an empty pool is not excused", { beganMs: 10_050, problem: "HTTP 503" }, false],
  ["a DNS name without addresses is not excused", { beganMs: 10_050, problem: "ENOTFOUND" }, false],
])("in the verdict on a load balancer trial, %s", (_, fields, expected) => {
  expect(isExcused({ route: "dns", path: "/", endedMs: 50_000, problem: "timeout", ...fields }, breakages)).toBe(
    expected,
  );
});
