import { messageOf, SerfError } from "../../base/errors.ts";
import type { Logger, Metrics } from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import { nodeClock } from "../../host/node-clock.ts";
import { splitHostPort } from "../../rpc/address.ts";

/** Sends metrics to a collector, line by line. It never blocks, and drops lines that it cannot send. */
export interface StatsSink {
  /** `line` must end with a line feed. */
  push(line: string): void;
  /** Sends the waiting lines if this is possible without delay. */
  close(): Promise<void>;
}

/**
 * Writes metrics in statsd's format, `name:value|kind`. The kinds are "g" for gauges, "c" for counters and "ms" for
 * samples.
 */
export class StatsLines implements Metrics {
  private readonly sink: StatsSink;

  constructor(sink: StatsSink) {
    this.sink = sink;
  }

  increment(name: string, by = 1): void {
    this.push(name, by, "c");
  }

  gauge(name: string, value: number): void {
    this.push(name, value, "g");
  }

  sample(name: string, value: number): void {
    this.push(name, value, "ms");
  }

  private push(name: string, value: number, kind: "c" | "g" | "ms"): void {
    this.sink.push(`${name}:${value.toFixed(6)}|${kind}\n`);
  }
}

/** Parses "host:port", "[::1]:8125" for IPv6, or ":8125" for this machine. Throws INVALID_OPTION, naming `option`. */
export function readCollectorAddress(
  option: string,
  address: string,
): { readonly host: string; readonly port: number } {
  try {
    const { host, port } = splitHostPort(address);
    if (port === 0) throw new Error(`address ${address}: missing port in address`);
    return { host: host === "" ? "127.0.0.1" : host, port };
  } catch (error) {
    throw new SerfError("INVALID_OPTION", `${option}: ${messageOf(error)}`, { cause: error });
  }
}

/** Logs the failure of a collector once a minute, not for every metric. */
export function createCollectorLog(logger: Logger): RateLimitedLog {
  return new RateLimitedLog({ logger, clock: nodeClock, periodMs: 60_000, subjectsMax: 2 });
}
