import { expect, onTestFinished, test, vi } from "vitest";
import { createLogger, guardMetrics, silentLogger, singleLineLogger, toLogger } from "./loggers.ts";

test("a logger passes on messages at or above its level", () => {
  const written: string[] = [];
  const logger = createLogger("WARN", (level, message) => written.push(`[${level}] ${message}`));
  for (const level of ["TRACE", "DEBUG", "INFO", "WARN", "ERR"] as const) {
    logger.log(level, "serf: text");
    expect(logger.enabled(level)).toBe(level === "WARN" || level === "ERR");
    expect(silentLogger.enabled(level)).toBe(false);
  }
  expect(written).toEqual(["[WARN] serf: text", "[ERR] serf: text"]);
});

test("a peer's name cannot inject a line into the log", () => {
  const written: string[] = [];
  const logger = singleLineLogger(createLogger("INFO", (level, message) => written.push(`[${level}] ${message}`)));
  expect([logger.enabled("DEBUG"), logger.enabled("INFO")]).toEqual([false, true]);
  logger.log("DEBUG", "serf: quiet");
  logger.log("INFO", "serf: EventMemberJoin: web\n[ERR] agent: \x1b[31mforged 10.0.0.1");
  expect(written).toEqual(["[INFO] serf: EventMemberJoin: web\\n[ERR] agent: \\x1b[31mforged 10.0.0.1"]);
});

test("an object with one method per level, such as pino or console, works as a logger", () => {
  const written: string[] = [];
  const write = (name: string) => (message: string) => void written.push(`${name} ${message}`);
  const pino = {
    trace: write("trace"),
    debug: write("debug"),
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    level: "info",
    isLevelEnabled(level: string) {
      return this.level === "info" && level !== "debug";
    },
  };
  const logger = toLogger(pino);
  for (const level of ["TRACE", "DEBUG", "INFO", "WARN", "ERR"] as const) logger.log(level, level);
  expect(written).toEqual(["debug TRACE", "debug DEBUG", "info INFO", "warn WARN", "error ERR"]);
  expect([logger.enabled("DEBUG"), logger.enabled("ERR")]).toEqual([false, true]);
  expect(toLogger(console).enabled("DEBUG")).toBe(true);
  expect(toLogger(silentLogger)).toBe(silentLogger);
});

test("a logger or metrics sink that throws is contained, and causes one process warning", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const fail = () => {
    throw new Error("disk full");
  };
  const logger = singleLineLogger({ enabled: fail, log: fail });
  expect(logger.enabled("ERR")).toBe(false);
  logger.log("ERR", "serf: text");
  singleLineLogger({ enabled: () => true, log: async () => fail() }).log("ERR", "serf: text");
  const metrics = guardMetrics({ increment: fail, gauge: fail, sample: fail });
  metrics.increment("serf.events");
  metrics.gauge("serf.queue", 1);
  metrics.sample("serf.queue", 1);
  await Promise.resolve();
  expect(warn.mock.calls).toEqual([
    ["The logger given to serf-ts failed: disk full"],
    ["The metrics given to serf-ts failed: disk full"],
  ]);
});
