import type { ForecastReport } from "./forecast.ts";

/** The values that are compared. Times are in milliseconds. A lower value is always better. */
const measurements = {
  joinedAfterMs: ({ formedAfterMs }) => formedAfterMs,
  idleBytesPerSecond: ({ quietLoad }) => quietLoad?.bytesPerSecond,
  idlePacketsPerSecond: ({ quietLoad }) => quietLoad?.packetsPerSecond,
  eventMedianMs: ({ dissemination }) => dissemination?.afterMs?.median,
  eventLastMs: ({ dissemination }) => dissemination?.afterMs?.max,
  failureMedianMs: ({ failures }) => failures?.allMs?.median,
  failureLastMs: ({ failures }) => failures?.allMs?.max,
  falseFailures: ({ falsePositives }) => falsePositives,
} satisfies Record<string, (report: ForecastReport) => number | undefined>;

export type MeasurementName = keyof typeof measurements;

/** The distribution of a value over several runs with different seeds. */
export interface Spread {
  readonly mean: number;
  /** The standard deviation. */
  readonly deviation: number;
}

/** One measurement of a forecast, before and after a change of the settings. */
export interface Difference {
  readonly name: MeasurementName;
  readonly before: Spread;
  readonly after: Spread;
  /** True if the difference exceeds twice its standard error, so that chance hardly explains it. */
  readonly isClear: boolean;
}

/** Compares the runs before and after a change of settings, with the same seeds. Skips values that a run lacks. */
export function compareReports(before: readonly ForecastReport[], after: readonly ForecastReport[]): Difference[] {
  return Object.entries(measurements).flatMap(([name, measure]) => {
    const valuesOf = (reports: readonly ForecastReport[]) =>
      reports.map(measure).filter((value) => value !== undefined);
    const valuesBefore = valuesOf(before);
    const valuesAfter = valuesOf(after);
    if (valuesBefore.length < before.length || valuesAfter.length < after.length || valuesBefore.length === 0)
      return [];
    const a = spreadOf(valuesBefore);
    const b = spreadOf(valuesAfter);
    const standardError = Math.sqrt((a.deviation ** 2 + b.deviation ** 2) / valuesBefore.length);
    const isClear = valuesBefore.length > 1 && Math.abs(b.mean - a.mean) > 2 * standardError;
    return [{ name: name as MeasurementName, before: a, after: b, isClear }];
  });
}

function spreadOf(values: readonly number[]): Spread {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  return { mean, deviation: Math.sqrt(squares / Math.max(1, values.length - 1)) };
}
