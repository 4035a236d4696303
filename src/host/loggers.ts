import { describeWithCauses, SerfError } from "../base/errors.ts";
import type { Logger, LogLevel, Metrics } from "../base/host.ts";
import { isAtLeast } from "../base/log-level.ts";
import { escapeUnprintable } from "../base/text/unprintable.ts";

export const silentLogger: Logger = {
  enabled: () => false,
  log: () => undefined,
};

export const silentMetrics: Metrics = {
  increment: () => undefined,
  gauge: () => undefined,
  sample: () => undefined,
};

/**
 * Creates a logger that passes messages of `minLevel` and above to `write`. Use it in programs that have their own log.
 */
export function createLogger(minLevel: LogLevel, write: (level: LogLevel, message: string) => void): Logger {
  return {
    enabled: (level) => isAtLeast(level, minLevel),
    log: (level, message) => {
      if (isAtLeast(level, minLevel)) write(level, message);
    },
  };
}

/** A logger with one method for each level, such as pino, `fastify.log` and `console`. */
export interface MethodLogger {
  /** Logs messages of the levels TRACE and DEBUG. */
  debug(message: string): void;
  /** Logs messages of the level INFO. */
  info(message: string): void;
  /** Logs messages of the level WARN. */
  warn(message: string): void;
  /** Logs messages of the level ERR. */
  error(message: string): void;
}

const methods = { TRACE: "debug", DEBUG: "debug", INFO: "info", WARN: "warn", ERR: "error" } as const;

/** Returns a `Logger` as it is, and converts a `MethodLogger` to one. Throws INVALID_OPTION if a method is missing. */
export function toLogger(given: Logger | MethodLogger): Logger {
  if ("enabled" in given && "log" in given) return given;
  const missing = Object.values(methods).find((method) => typeof given[method] !== "function");
  if (missing !== undefined) throw new SerfError("INVALID_OPTION", `the logger has no method ${missing}()`);
  // pino and fastify.log report which levels are enabled.
  const { isLevelEnabled } = given as { isLevelEnabled?: (level: string) => boolean };
  return {
    enabled: (level) => isLevelEnabled?.call(given, methods[level]) ?? true,
    log: (level, message) => given[methods[level]](message),
  };
}

/** Wraps metrics so that their errors are caught. Some metrics libraries throw for names that they do not accept. */
export function guardMetrics(metrics: Metrics): Metrics {
  return {
    increment: (name, by) => guard("metrics", () => metrics.increment(name, by)),
    gauge: (name, value) => guard("metrics", () => metrics.gauge(name, value)),
    sample: (name, value) => guard("metrics", () => metrics.sample(name, value)),
  };
}

/**
 * Wraps a logger so that each message is a single line, even if the names of peers contain line feeds. If `logger`
 * throws, the message is lost, but the protocol is not affected.
 */
export function singleLineLogger(logger: Logger): Logger {
  return {
    enabled: (level) => guard("logger", () => logger.enabled(level)) ?? false,
    log: (level, message) => guard("logger", () => logger.log(level, escapeUnprintable(message))),
  };
}

const warned = new Set<string>();

/** Runs `call`. If it throws, warns and returns undefined. Also warns if `call` returns a promise that rejects. */
function guard<T>(what: "logger" | "metrics", call: () => T): T | undefined {
  try {
    const result = call();
    if (result instanceof Promise) result.catch((error: unknown) => warnOf(what, error));
    return result;
  } catch (error) {
    warnOf(what, error);
    return undefined;
  }
}

/** Warns once for the logger and once for the metrics, so that the user can find the mistake. */
function warnOf(what: "logger" | "metrics", error: unknown): void {
  if (!warned.has(what)) process.emitWarning(`The ${what} given to serf-ts failed: ${describeWithCauses(error)}`);
  warned.add(what);
}
