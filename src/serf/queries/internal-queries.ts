import { SerfError } from "../../base/errors.ts";
import type { Logger } from "../../base/host.ts";
import type { QueryEvent } from "../events/events.ts";

/** The prefix of the names of internal queries. Serf answers these queries itself and does not report them. */
export const internalQueryPrefix = "_serf_";

/** The name of the query that finds out which members can be reached. Members answer it with just an ack. */
export const pingQueryName = `${internalQueryPrefix}ping`;

export function isInternalQuery(name: string): boolean {
  return name.startsWith(internalQueryPrefix);
}

/**
 * Throws INVALID_OPTION for an internal query, except the ping of `serf reachability`. Otherwise everyone who may send
 * a query could list or change the keys.
 */
export function expectUsersQuery(name: string, payload: Uint8Array): void {
  if (isInternalQuery(name) && (name !== pingQueryName || payload.length > 0))
    throw new SerfError("INVALID_OPTION", `Queries cannot contain the '${internalQueryPrefix}' prefix`);
}

/** Handles an internal query. Its errors are logged. */
export type InternalQueryHandler = (query: QueryEvent) => void;

/** Answers the queries that Serf nodes send each other. They are not reported to the application. */
export class InternalQueries {
  private readonly handlers: ReadonlyMap<string, InternalQueryHandler>;
  private readonly logger: Logger;

  constructor(handlers: Readonly<Record<string, InternalQueryHandler>>, logger: Logger) {
    this.handlers = new Map(Object.entries(handlers));
    this.logger = logger;
  }

  handle(query: QueryEvent): void {
    const name = query.name.slice(internalQueryPrefix.length);
    const handler = this.handlers.get(name);
    if (handler === undefined) {
      this.logger.log("WARN", `serf: Unhandled internal query '${name}'`);
      return;
    }
    try {
      handler(query);
    } catch (error) {
      this.logger.log("ERR", `serf: Failed to respond to ${name} query: ${(error as Error).message}`);
    }
  }
}
