import { describeWithCauses } from "../base/errors.ts";
import type { Host } from "../base/host.ts";
import { RateLimitedLog } from "../base/limits/rate-limited-log.ts";

/** Logs an error that a program's handler has thrown. `subject` names the call, stream or query. Never throws. */
export type LogHandlerError = (subject: string, error: unknown) => void;

/**
 * Returns a function that logs the errors of handlers, at most once a minute for each place that throws. So a frequent,
 * expected error neither fills the log nor hides a bug in another place.
 */
export function createHandlerLog(host: Pick<Host, "logger" | "clock">): LogHandlerError {
  const log = RateLimitedLog.perMinute(host);
  return (subject, error) => {
    if (!host.logger.enabled("ERR")) return;
    const [message, ...frames] = stackOf(error).split(/\n\s+(?=at )/);
    const line = [`serf: the handler of ${subject} failed: ${describeWithCauses(error, message)}`, ...frames].join(" ");
    log.log("ERR", `${subject} ${frames.slice(0, 2)}`, line);
  };
}

function stackOf(error: unknown): string {
  try {
    return String(Object(error).stack ?? Object(error).message ?? error);
  } catch {
    return "it threw a value that has no text";
  }
}
