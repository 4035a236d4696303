import { expectText } from "../api-helpers/arguments.ts";
import { describeWithCauses, SerfError } from "../base/errors.ts";
import type { Clock, Logger } from "../base/host.ts";
import { isInternalQuery } from "../serf/queries/internal-queries.ts";
import { createHandlerLog, type LogHandlerError } from "./handler-errors.ts";
import type { ReceivedQuery } from "./node-events.ts";

/** The result of an answerer. With undefined, the node does not answer. */
export type Answer = Uint8Array | string | undefined;

/** A function that answers queries with one name. */
export type Answerer = (query: ReceivedQuery) => Answer | Promise<Answer>;

export class Answerers {
  private readonly logger: Logger;
  private readonly logHandlerError: LogHandlerError;
  private readonly byName = new Map<string, Answerer>();

  constructor(logger: Logger, clock: Clock) {
    this.logger = logger;
    this.logHandlerError = createHandlerLog({ logger, clock });
  }

  /** Returns a function that removes the answerer. Throws INVALID_OPTION if the name already has an answerer. */
  add(name: string, answerer: Answerer): () => void {
    expectText("the name of a query", name);
    if (isInternalQuery(name)) throw new SerfError("INVALID_OPTION", `only Serf itself answers the query "${name}"`);
    if (typeof answerer !== "function") throw new SerfError("INVALID_OPTION", "a query handler must be a function");
    if (this.byName.has(name))
      throw new SerfError("INVALID_OPTION", `the query "${name}" already has a handler. Remove it first`);
    this.byName.set(name, answerer);
    return () => {
      if (this.byName.get(name) === answerer) this.byName.delete(name);
    };
  }

  /** Never rejects. If an answerer fails, the node does not answer, and a warning is logged. */
  async answer(query: ReceivedQuery): Promise<void> {
    const answerer = this.byName.get(query.name);
    if (answerer === undefined) return;
    try {
      // Continues in a microtask, outside the protocol code, so that an answerer can call any method of the node.
      await Promise.resolve();
      const answer = await answerer(query);
      if (answer !== undefined) query.respond(answer);
    } catch (error) {
      this.logger.log("WARN", `serf: failed to answer query ${query.name}: ${describeWithCauses(error)}`);
      this.logHandlerError(`the query "${query.name}"`, error);
    }
  }
}
