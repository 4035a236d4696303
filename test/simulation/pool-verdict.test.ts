import { expect, test } from "vitest";
import { isExcused } from "../faults/pools/verdict.ts";

const breakages = [{ backend: "web-1", beganMs: 10_000, doneMs: 10_100 }];

test.each([
  ["a download at the backend without power is excused", { backend: "web-1", beganMs: 0 }, true],
  ["a download at another backend is not", { backend: "web-2", beganMs: 0 }, false],
  ["a request that failed before the power did is not", { backend: "web-1", beganMs: 0, endedMs: 9_000 }, false],
  ["silence while the failure is not detected yet is excused", { beganMs: 20_000 }, true],
  ["silence after that time is not", { beganMs: 26_000 }, false],
  ["an empty pool is not", { beganMs: 10_050, problem: "HTTP 503" }, false],
  ["a name without addresses is not", { beganMs: 10_050, problem: "ENOTFOUND" }, false],
])("%s", (_, fields, expected) => {
  expect(isExcused({ route: "dns", path: "/", endedMs: 50_000, problem: "timeout", ...fields }, breakages)).toBe(
    expected,
  );
});
