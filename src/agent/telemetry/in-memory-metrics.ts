/** Keeps the metrics of the last minute, which SIGUSR1 prints, and the totals since the start. */

import { sortByName } from "../../base/go/by-name.ts";
import type { Metrics } from "../../base/host.ts";
import type { AgentMetric, MetricKind } from "../../rpc/views.ts";

export interface InMemoryMetricsOptions {
  /** Returns milliseconds since 1970. As in HashiCorp Serf, intervals begin at multiples of their length. */
  readonly wallMs: () => number;
  readonly intervalMs?: number;
  /** The number of intervals that are kept, including the current one. */
  readonly intervalsMax?: number;
  /** The most metric names for each kind and interval. Further ones are ignored, because other members supply some. */
  readonly namesMax?: number;
  /** Returns the key under which a name is printed. */
  readonly keyOf?: (kind: MetricKind, name: string) => string;
  /** Returns the name under which `totals` has a metric. */
  readonly totalNameOf?: (name: string) => string;
}

/** The number of measurements that are added up at once. */
const pendingMax = 256;

/** The total of one metric since the start. `value` is the last value for a gauge, and otherwise the sum. */
interface Total {
  count: number;
  value: number;
}

interface Interval {
  readonly startMs: number;
  readonly gauges: Map<string, number>;
  readonly counters: Map<string, Aggregate>;
  readonly samples: Map<string, Aggregate>;
}

/**
 * Adds up measurements in intervals of 10 seconds and keeps those of the last minute.
 *
 * Measurements are first stored as they are, and added up later in batches. That keeps a measurement cheap during the
 * delivery of an event, when every microsecond counts.
 */
export class InMemoryMetrics implements Metrics {
  private readonly wallMs: () => number;
  private readonly intervalMs: number;
  private readonly intervalsMax: number;
  private readonly namesMax: number;
  private readonly keyOf: (kind: MetricKind, name: string) => string;
  private readonly totalNameOf: (name: string) => string;
  /** The measurements that were not added up yet. They are stored in columns, so that a new one allocates nothing. */
  private readonly kinds: MetricKind[] = new Array<MetricKind>(pendingMax).fill("gauge");
  private readonly names: string[] = new Array<string>(pendingMax).fill("");
  private readonly values = new Float64Array(pendingMax);
  private readonly times = new Float64Array(pendingMax);
  private pendingCount = 0;
  private readonly totalsByName = {
    gauge: new Map<string, Total>(),
    counter: new Map<string, Total>(),
    sample: new Map<string, Total>(),
  };
  /** The oldest interval comes first. Intervals without measurements are omitted. */
  private intervals: Interval[] = [];

  constructor(options: InMemoryMetricsOptions) {
    const { wallMs, intervalMs = 10_000, intervalsMax = 6, namesMax = 2_048, keyOf = (_, name) => name } = options;
    this.wallMs = wallMs;
    this.intervalMs = intervalMs;
    this.intervalsMax = intervalsMax;
    this.namesMax = namesMax;
    this.keyOf = keyOf;
    this.totalNameOf = options.totalNameOf ?? ((name) => name);
  }

  increment(name: string, by = 1): void {
    this.record("counter", name, by);
  }

  gauge(name: string, value: number): void {
    this.record("gauge", name, value);
  }

  sample(name: string, value: number): void {
    this.record("sample", name, value);
  }

  /** Returns one line for each name and finished interval, in HashiCorp Serf's format. Names are sorted. */
  render(): string {
    this.addUp();
    const lines: string[] = [];
    const current = this.intervalAt(this.wallMs());
    for (const interval of this.intervals) {
      if (interval === current) continue;
      const start = formatGoTime(interval.startMs);
      for (const [name, value] of sortByName(interval.gauges))
        lines.push(`[${start}][G] '${name}': ${value.toFixed(3)}`);
      for (const [name, value] of sortByName(interval.counters))
        lines.push(`[${start}][C] '${name}': ${value.describe()}`);
      for (const [name, value] of sortByName(interval.samples))
        lines.push(`[${start}][S] '${name}': ${value.describe()}`);
    }
    return lines.map((line) => `${line}\n`).join("");
  }

  /** Returns one entry for each kind and name, without the prefix of `keyOf`. */
  totals(): readonly AgentMetric[] {
    this.addUp();
    return Object.entries(this.totalsByName).flatMap(([kind, totals]) =>
      sortByName(totals).map(([name, total]) => ({ name, kind: kind as MetricKind, ...total })),
    );
  }

  private record(kind: MetricKind, name: string, value: number): void {
    const at = this.pendingCount++;
    this.kinds[at] = kind;
    this.names[at] = name;
    this.values[at] = value;
    this.times[at] = this.wallMs();
    if (this.pendingCount === pendingMax) this.addUp();
  }

  private addUp(): void {
    for (let at = 0; at < this.pendingCount; at++) {
      const kind = this.kinds[at]!;
      this.addToTotal(kind, this.totalNameOf(this.names[at]!), this.values[at]!);
      const { gauges, counters, samples } = this.intervalAt(this.times[at]!);
      const key = this.keyOf(kind, this.names[at]!);
      if (kind !== "gauge")
        this.ingest(kind === "counter" ? counters : samples, key, this.values[at]!, this.times[at]!);
      else if (gauges.size < this.namesMax || gauges.has(key)) gauges.set(key, this.values[at]!);
    }
    this.pendingCount = 0;
  }

  private addToTotal(kind: MetricKind, name: string, value: number): void {
    const totals = this.totalsByName[kind];
    const total = totals.get(name);
    if (total !== undefined) {
      total.count += 1;
      total.value = kind === "gauge" ? value : total.value + value;
    } else if (totals.size < this.namesMax) totals.set(name, { count: 1, value });
  }

  private ingest(aggregates: Map<string, Aggregate>, name: string, value: number, nowMs: number): void {
    let aggregate = aggregates.get(name);
    if (aggregate === undefined) {
      if (aggregates.size >= this.namesMax) return;
      aggregate = new Aggregate();
      aggregates.set(name, aggregate);
    }
    aggregate.ingest(value, nowMs);
  }

  private intervalAt(nowMs: number): Interval {
    const last = this.intervals.at(-1);
    if (last !== undefined && nowMs >= last.startMs && nowMs < last.startMs + this.intervalMs) return last;
    const startMs = Math.floor(nowMs / this.intervalMs) * this.intervalMs;
    const current: Interval = { startMs, gauges: new Map(), counters: new Map(), samples: new Map() };
    this.intervals = [...this.intervals, current].slice(-this.intervalsMax);
    return current;
  }
}

/** The statistics of one name in one interval. */
class Aggregate {
  private count = 0;
  private sum = 0;
  private sumOfSquares = 0;
  private min = Number.POSITIVE_INFINITY;
  private max = Number.NEGATIVE_INFINITY;
  private updatedAtMs = 0;

  ingest(value: number, nowMs: number): void {
    this.count += 1;
    this.sum += value;
    this.sumOfSquares += value * value;
    this.min = Math.min(this.min, value);
    this.max = Math.max(this.max, value);
    this.updatedAtMs = nowMs;
  }

  describe(): string {
    const { count, sum, min, max } = this;
    const deviation = this.standardDeviation();
    const spread = [
      ["Min", min],
      ["Mean", sum / count],
      ["Max", max],
      ["Stddev", deviation],
    ] as const;
    const figures = [...(deviation === 0 ? [] : spread), ["Sum", sum] as const];
    const texts = figures.map(([what, value]) => `${what}: ${value.toFixed(3)}`);
    return `Count: ${count} ${texts.join(" ")} LastUpdated: ${formatGoTime(this.updatedAtMs)}`;
  }

  /**
   * The standard deviation of a sample, 0 for fewer than two values. `Math.max` prevents a negative square root after
   * rounding errors.
   */
  private standardDeviation(): number {
    const pairs = this.count * (this.count - 1);
    return pairs === 0 ? 0 : Math.sqrt(Math.max(0, this.count * this.sumOfSquares - this.sum ** 2) / pairs);
  }
}

/** Formats a local time as Go does: "2013-12-02 23:07:20.5 +0100 CET". */
function formatGoTime(ms: number): string {
  const time = new Date(ms);
  const offsetMinutes = -time.getTimezoneOffset();
  const local = new Date(ms + offsetMinutes * 60_000)
    .toISOString()
    .replace("T", " ")
    .replace(/\.?0*Z$/, "");
  const hours = String(Math.floor(Math.abs(offsetMinutes) / 60)).padStart(2, "0");
  const minutes = String(Math.abs(offsetMinutes) % 60).padStart(2, "0");
  const zone = new Intl.DateTimeFormat("en-US", { timeZoneName: "short" }).formatToParts(time);
  const zoneName = zone.find(({ type }) => type === "timeZoneName")?.value ?? "";
  return `${local} ${offsetMinutes < 0 ? "-" : "+"}${hours}${minutes} ${zoneName}`;
}
