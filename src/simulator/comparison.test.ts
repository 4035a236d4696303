import { expect, test } from "vitest";
import { compareReports } from "./comparison.ts";
import type { ForecastReport } from "./forecast.ts";

const report = (formedAfterMs: number | undefined, falsePositives: number) =>
  ({ formedAfterMs, falsePositives }) as ForecastReport;

test("a comparison of simulation reports distinguishes a clear difference from noise", () => {
  const before = [report(100, 0), report(110, 5), report(120, 1)];
  const after = [report(200, 1), report(210, 4), report(220, 2)];
  expect(compareReports(before, after)).toEqual([
    { name: "joinedAfterMs", before: { mean: 110, deviation: 10 }, after: { mean: 210, deviation: 10 }, isClear: true },
    expect.objectContaining({ name: "falseFailures", isClear: false }),
  ]);
});

test("a comparison of simulation reports omits unmeasured values and never trusts a single run", () => {
  expect(compareReports([report(undefined, 0)], [report(5, 9)])).toEqual([
    {
      name: "falseFailures",
      before: { mean: 0, deviation: 0 },
      after: { mean: 9, deviation: 0 },
      isClear: false,
    },
  ]);
});
