/** Divides the last 24 hours of a service into a row of half-hour cells. No I/O. */

import type { InferOutput } from "valibot";
import type { outage, outages, span } from "../schemas.ts";

export type Span = InferOutput<typeof span>;
export type Outage = InferOutput<typeof outage>;
/** What `/v1/outages` sends. */
export type Past = InferOutput<typeof outages>;
export type ServicePast = Past["services"][number];

export const cellCount = 48;
export const cellMs = 30 * 60_000;

export interface Cell extends Span {
  /** "partly" means that the dashboard watched only part of the cell's time, and the service was up in that part. */
  readonly state: "down" | "maintenance" | "up" | "partly" | "unknown";
  readonly downMs: number;
  readonly unwatchedMs: number;
  readonly deploys: ServicePast["deploys"];
}

/** The cells begin at full half hours, so that they do not shift from poll to poll. The last cell ends now. */
export function cellsOf({ nowMs, watched }: Past, service: ServicePast | undefined): Cell[] {
  const { deploys = [], outages = [], sinceMs = nowMs } = service ?? {};
  const known = watched.map(({ fromMs, untilMs }) => ({ fromMs: Math.max(fromMs, sinceMs), untilMs }));
  const spans = outages.map((one) => ({ ...one, untilMs: one.untilMs ?? nowMs }));
  const firstMs = (Math.floor(nowMs / cellMs) - cellCount + 1) * cellMs;
  return Array.from({ length: cellCount }, (_, at) => {
    const fromMs = firstMs + at * cellMs;
    const cell = { fromMs, untilMs: Math.min(nowMs, fromMs + cellMs) };
    const within = spans.filter((one) => one.fromMs < fromMs + cellMs && one.untilMs >= fromMs);
    const watchedMs = overlapMs(cell, known);
    const unwatchedMs = cell.untilMs - fromMs - watchedMs;
    return {
      ...cell,
      state: stateOf(within, watchedMs, unwatchedMs),
      downMs: overlapMs(cell, within),
      unwatchedMs,
      deploys: deploys.filter(({ timeMs }) => timeMs >= fromMs && timeMs < fromMs + cellMs),
    };
  });
}

function stateOf(outages: readonly Outage[], watchedMs: number, unwatchedMs: number): Cell["state"] {
  if (outages.length > 0) return outages.every(({ isPlanned }) => isPlanned) ? "maintenance" : "down";
  if (watchedMs === 0) return "unknown";
  return unwatchedMs > 0 ? "partly" : "up";
}

function overlapMs(cell: Span, spans: readonly Span[]): number {
  const lengths = spans.map((one) => Math.min(cell.untilMs, one.untilMs) - Math.max(cell.fromMs, one.fromMs));
  return lengths.reduce((sum, ms) => sum + Math.max(0, ms), 0);
}
