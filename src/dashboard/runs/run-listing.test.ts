import { expect, test, vi } from "vitest";
import { RunListing } from "./run-listing.ts";

test.each([
  ["keeps its list while nothing runs", 99_000, 0, "ok", 1],
  ["lists again after a ping", 5_000, 1, "ok", 2],
  ["lists again while a run is under way", 5_000, 0, "running", 2],
  ["does not list at each of many pings", 4_000, 1, "ok", 1],
  ["lists again in the end, for runs without a ping", 100_000, 0, "ok", 2],
])("a dashboard of 100 members %s", async (_, laterMs, pings, state, expected) => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  const metric = { name: "serf.queries._serf_ping", count: 0 };
  const listRuns = vi.fn(async () => ({ runs: [{ state }], unanswered: [] }));
  const listing = new RunListing({ listRuns, telemetry: async () => [metric] } as never, {});
  await Promise.all([listing.get(100), listing.get(100)]);
  now.mockReturnValue(laterMs);
  metric.count = pings;
  await listing.get(100);
  expect(listRuns).toHaveBeenCalledTimes(expected);
});

test("a dashboard lists again when members have come, because they bring their own records", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  const listRuns = vi.fn(async () => ({ runs: [{ state: "unknown" }], unanswered: [] }));
  const listing = new RunListing({ listRuns, telemetry: async () => [] } as never, {});
  await listing.get(2);
  now.mockReturnValue(5_000);
  await listing.get(100);
  now.mockReturnValue(99_000);
  await listing.get(100);
  expect(listRuns).toHaveBeenCalledTimes(2);
});
