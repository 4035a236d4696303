import { expect, test } from "vitest";
import { planDrain } from "./drain-plan.ts";

test.each([
  ["run", {}, { asks: false, minimumMs: 0, requestsMs: 30_000 }],
  ["run", { drainMs: 3_000 }, { asks: true, minimumMs: 3_000, requestsMs: 3_000 }],
  ["in place", {}, { asks: true, minimumMs: 10_000, requestsMs: 30_000 }],
  ["in place", { drainMs: 0 }, { asks: false, minimumMs: 0, requestsMs: 0 }],
  ["alone", {}, { asks: true, minimumMs: 0, requestsMs: 30_000 }],
  ["start-first", {}, { asks: true, minimumMs: 0, unconfirmedMs: 10_000, requestsMs: 30_000 }],
  ["start-first", { drainMs: 2, drainTimeoutMs: 9 }, { asks: true, minimumMs: 2, unconfirmedMs: 2, requestsMs: 9 }],
] as const)("the drain of the kind '%s' with %j", (kind, given, plan) => {
  expect(planDrain(kind, given)).toEqual(plan);
});
