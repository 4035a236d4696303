import type { Logger } from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { nodeClock as clock } from "../../host/node-clock.ts";
import { createHandlerLog } from "../handler-errors.ts";
import type { InvalidDataError } from "./invalid-data.ts";

/** The option for receivers of typed events and queries. */
export interface InvalidOptions {
  /** Called in place of the handler if a payload is invalid. The default emits a process warning, at most once a minute. */
  readonly onInvalid?: ((error: InvalidDataError) => void) | undefined;
}

const lineLengthMax = 2_000;

/** Emits process warnings, because a client has no logger, and most nodes have none. */
export const warningLogger: Logger = {
  enabled: () => true,
  log: (_level, line) => process.emitWarning(escapeUnprintable(line.slice(0, lineLengthMax))),
};

/** Returns the warnings about one event or query. Each is emitted at most once a minute. */
export function createWarnings(subject: string) {
  const log = RateLimitedLog.perMinute({ logger: warningLogger, clock });
  const logHandlerError = createHandlerLog({ logger: warningLogger, clock });
  return {
    invalid: ({ message }: InvalidDataError) => log.log("WARN", "invalid", `serf: ${message}`),
    dropped: () =>
      log.log("WARN", "dropped", `serf: ${subject} was dropped, because too many events wait for a schema`),
    failed: (error: unknown) => logHandlerError(subject, error),
  };
}
