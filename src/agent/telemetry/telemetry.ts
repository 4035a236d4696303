/** Stores an agent's metrics in memory, and sends them to statsd or statsite if configured. */

import { hostname } from "node:os";
import type { Logger, Metrics } from "../../base/host.ts";
import { programName } from "../../base/text/program-name.ts";
import type { AgentMetric, MetricKind } from "../../rpc/views.ts";
import { InMemoryMetrics } from "./in-memory-metrics.ts";
import { measureRuntime } from "./runtime-metrics.ts";
import { StatsLines, type StatsSink } from "./stats-lines.ts";
import { StatsdSink } from "./statsd-sink.ts";
import { StatsiteSink } from "./statsite-sink.ts";

export interface TelemetryOptions {
  /** "host:port", or empty for none. */
  readonly statsdAddress: string;
  readonly statsiteAddress: string;
}

export interface Telemetry {
  readonly metrics: Metrics;
  /** Returns the finished intervals of the last minute, with one name per line. */
  render(): string;
  /** Returns the totals since the start. */
  totals(): readonly AgentMetric[];
  /** Sends the remaining metrics if the collectors accept them without delay. */
  close(): Promise<void>;
}

/** How often the runtime is measured if metrics are sent to a collector. It is the same as in HashiCorp Serf. */
const runtimeIntervalWithCollectorMs = 1_000;
/**
 * How often the runtime is measured without a collector. The in-memory metrics keep only the last value of each 10
 * seconds, and each measurement wakes the agent and reads a file.
 */
const runtimeIntervalWithoutCollectorMs = 10_000;

/** Also starts to measure this process. */
export function startTelemetry({ statsdAddress, statsiteAddress }: TelemetryOptions, logger: Logger): Telemetry {
  const senders: StatsSink[] = [];
  // Each sink throws for an invalid address. The statsite sink connects at once, so nothing may throw after it.
  if (statsdAddress !== "") senders.push(new StatsdSink(statsdAddress, logger));
  if (statsiteAddress !== "") senders.push(new StatsiteSink(statsiteAddress, logger));
  // A collector of many machines needs the host name to distinguish gauges. Counters and samples are added up.
  const keys = new MetricKeys("serf-agent", senders.length > 0 ? hostname() : "");
  const memory = createMemoryMetrics(keys);
  const lines = senders.map((sender) => new StatsLines(sender));
  const metrics = lines.length > 0 ? new SentMetrics(memory, keys, lines) : memory;
  const stopMeasuring = measureRuntime(
    metrics,
    senders.length > 0 ? runtimeIntervalWithCollectorMs : runtimeIntervalWithoutCollectorMs,
  );
  return {
    metrics,
    render: () => memory.render(),
    totals: () => memory.totals(),
    close: async () => {
      stopMeasuring();
      await Promise.all(senders.map((sender) => sender.close()));
    },
  };
}

export function createMemoryMetrics(keys: MetricKeys): InMemoryMetrics {
  const printedKey = (kind: MetricKind, name: string) => keys.of(kind, name);
  return new InMemoryMetrics({ wallMs: () => Date.now(), keyOf: printedKey, totalNameOf: withoutArguments });
}

/** A handler's metric is named after its command line. Every client can read the totals, so they name only the program. */
function withoutArguments(name: string): string {
  const prefix = "agent.invoke.";
  return name.startsWith(prefix) ? prefix + programName(name.slice(prefix.length)) : name;
}

/** Builds a metric's key: "SERVICE.NAME", or "SERVICE.HOST.NAME" for a gauge if `host` is not empty. */
export class MetricKeys {
  private readonly prefix: string;
  private readonly gaugePrefix: string;
  /** A cache of keys by metric name. Its size is limited, because other members can supply any number of names. */
  private readonly keys = new Map<string, string>();
  private readonly gaugeKeys = new Map<string, string>();

  constructor(service: string, host: string) {
    this.prefix = `${service}.`;
    this.gaugePrefix = host === "" ? this.prefix : `${service}.${host}.`;
  }

  of(kind: MetricKind, name: string): string {
    return kind === "gauge" ? keyOf(this.gaugeKeys, this.gaugePrefix, name) : keyOf(this.keys, this.prefix, name);
  }
}

/** Stores metrics in memory, and also sends them with their complete keys. */
class SentMetrics implements Metrics {
  private readonly memory: Metrics;
  private readonly keys: MetricKeys;
  private readonly sinks: readonly Metrics[];

  constructor(memory: Metrics, keys: MetricKeys, sinks: readonly Metrics[]) {
    this.memory = memory;
    this.keys = keys;
    this.sinks = sinks;
  }

  increment(name: string, by = 1): void {
    this.memory.increment(name, by);
    const key = this.keys.of("counter", name);
    for (const sink of this.sinks) sink.increment(key, by);
  }

  gauge(name: string, value: number): void {
    this.memory.gauge(name, value);
    const key = this.keys.of("gauge", name);
    for (const sink of this.sinks) sink.gauge(key, value);
  }

  sample(name: string, value: number): void {
    this.memory.sample(name, value);
    const key = this.keys.of("sample", name);
    for (const sink of this.sinks) sink.sample(key, value);
  }
}

/** Longer keys are cut. */
const keyLengthMax = 255;
/** The limit on keys that are kept for reuse. */
const keysMax = 1_024;

function keyOf(keys: Map<string, string>, prefix: string, name: string): string {
  let key = keys.get(name);
  if (key === undefined) {
    key = sanitizeKey(prefix + name);
    if (keys.size < keysMax) keys.set(name, key);
  }
  return key;
}

/**
 * Keys contain names of events and scripts, which come from other members. Characters with a meaning in statsd's format
 * are replaced.
 */
function sanitizeKey(key: string): string {
  return key.slice(0, keyLengthMax).replace(/[\s:|@#\p{Cc}]/gu, "_");
}
