import { expect, test } from "vitest";
import { cellsOf, stripMs, uptimeOf } from "./strip.ts";

const minuteMs = 60_000;
/** A strip of ten minutes has cells of ten seconds. */
const at = (cells: number) => (100 + cells) * 10_000;
const outage = (from: number, until: number, isPlanned = false) => ({
  fromMs: at(from),
  untilMs: at(until),
  isPlanned,
});
const watched = [
  { fromMs: at(0), untilMs: at(5) },
  { fromMs: at(6), untilMs: at(6.5) },
];
const cellsWith = (service: object) => cellsOf({ nowMs: at(6.5), watched, services: [] }, service as never);

test("the strip calls a cell up only if all of it was watched", () => {
  const outages = [outage(3, 3.1), outage(4.5, 4.6, true)];
  const cells = cellsWith({ sinceMs: at(1.5), outages, deploys: [{ timeMs: at(2) }] });
  expect(cells).toHaveLength(60);
  expect(cells.slice(-7).map(({ deploys, state }) => `${state} ${deploys.length}`)).toEqual([
    ...["unknown 0", "partly 0", "up 1", "down 0", "maintenance 0", "unknown 0", "up 0"],
  ]);
});

test.each([
  [1, 10],
  [11, 20],
  [100, 120],
  [721, 1_440],
  [5_000, 1_440],
])("after %i minutes of watching, the strip has %i minutes", (minutes, wanted) => {
  const nowMs = 100_000 * minuteMs;
  const longAgo = { fromMs: 0, untilMs: minuteMs };
  const spans = [longAgo, { fromMs: nowMs - minutes * minuteMs, untilMs: nowMs }];
  expect(stripMs({ nowMs, watched: spans, services: [] })).toBe(wanted * minuteMs);
});

test("the uptime counts only watched time without maintenance, and is 100% only without an outage", () => {
  const uptime = (...outages: object[]) => uptimeOf(cellsWith({ sinceMs: 0, outages }));
  expect(uptime()).toBe(100);
  expect(uptime(outage(1, 2), outage(2, 3.5, true))).toBe(75);
  expect(uptime(outage(1, 1.0001))).toBe(99.9);
  expect(uptimeOf(cellsWith({ sinceMs: at(7) }))).toBeUndefined();
});
