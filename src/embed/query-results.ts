import type { ReceivedAnswer } from "../api-helpers/answers.ts";
import { toBuffer } from "../api-helpers/payload.ts";
import { Subscription } from "../api-helpers/subscription.ts";
import type { Logger } from "../base/host.ts";
import type { QueryParams, SentQuery } from "../serf/queries/open-queries.ts";
import type { QueryEnd, QueryListener } from "../serf/queries/open-query.ts";

/** The options of a query, and a signal to stop it. */
export interface QueryOptions extends QueryParams {
  /** When this signal fires, the query stops. */
  readonly signal?: AbortSignal;
}

/** The number of unread replies that are kept. If more arrive, the oldest are lost. */
const waitingMax = 65_536;

/**
 * The replies to a query, for one reader: `for await (const answer of results)`. The loop ends with the query, and
 * leaving the loop stops the query.
 */
export class QueryResults implements AsyncIterable<ReceivedAnswer> {
  /** Resolves with the reason when the query has ended: "complete", "timeout" or "stopped". Never rejects. */
  readonly ended: Promise<QueryEnd>;
  private readonly answers: Subscription<ReceivedAnswer>;
  private readonly sent: SentQuery;

  /**
   * @internal Sends the query with `send`, which may throw. If the signal has already fired, throws the signal's reason.
   * `findFailure` returns an error for the reader if the replies must not count as those of the cluster.
   */
  constructor(
    send: (listener: QueryListener) => SentQuery,
    logger: Logger,
    signal?: AbortSignal,
    findFailure?: () => Error | undefined,
  ) {
    signal?.throwIfAborted();
    const { promise, resolve: resolveEnded } = Promise.withResolvers<QueryEnd>();
    this.ended = promise;
    this.sent = send({
      acked: (from) => this.answers.offer({ kind: "ack", from }),
      responded: (from, payload) => this.answers.offer({ kind: "response", from, payload: toBuffer(payload) }),
      ended: (reason) => {
        this.answers.end(reason === "stopped" ? undefined : findFailure?.());
        resolveEnded(reason);
      },
    });
    this.answers = new Subscription({
      waitingMax,
      signal,
      stop: () => this.stop(),
      losing: () => logger.log("WARN", "serf: a reader of responses is too slow, the oldest responses are dropped"),
    });
  }

  /** The longest time that the query stays open. */
  get timeoutMs(): number {
    return this.sent.timeoutMs;
  }

  /** The number of replies that were lost because they were not read in time. */
  get missedCount(): number {
    return this.answers.missedCount;
  }

  /** Ends the query. Replies that have already arrived can still be read. */
  stop(): void {
    this.sent.stop();
  }

  /** Iterates over acknowledgements and responses in the order of their arrival. This is possible only once. */
  [Symbol.asyncIterator](): AsyncIterator<ReceivedAnswer> {
    return this.answers;
  }

  /** Calls `stop` at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
  }
}
