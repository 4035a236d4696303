import type { QueryListener } from "../../serf/queries/open-query.ts";
import { RecordQueue, type RecordSink } from "./streams.ts";

/**
 * The limit on replies that wait for a slow client. It is higher than for events and log lines, because replies arrive
 * in a burst and each was requested.
 */
const waitingMax = 65_536;

/**
 * The delay of the "done" record after a query that ended early. On this record, HashiCorp Serf's client closes its
 * Go channels. Its `serf query` then picks at random between printing a waiting answer and exiting. Without the delay,
 * the last answers could be lost.
 */
const doneLagMs = 100;

/** Sends the replies to a query to a client, then the record "done". */
export interface QueryStream {
  /** Pass this to the query. */
  readonly listener: QueryListener;
  /** Sends waiting records until the client does not accept more. */
  flush(): void;
  /** Cancels the record "done", because the client has disconnected or stopped the query. */
  stop(): void;
}

/** `dropped` is called for each lost reply. `ended` is called once, when no record is left to send. */
export function createQueryStream(sink: RecordSink, dropped: () => void, ended: () => void): QueryStream {
  const queue = new RecordQueue(sink, queryRecord, waitingMax);
  const offer = (record: QueryRecord): void => {
    if (!queue.offer(record)) dropped();
  };
  let isOver = false;
  const considerEnd = (): void => {
    if (isOver && queue.isEmpty) ended();
  };
  const finish = (): void => {
    isOver = true;
    considerEnd();
  };
  const sendDone = (): void => {
    queue.offerLast({ type: "done", from: "", payload: undefined });
    finish();
  };
  let lag: NodeJS.Timeout | undefined;
  const listener: QueryListener = {
    acked: (from) => offer({ type: "ack", from, payload: undefined }),
    responded: (from, payload) => offer({ type: "response", from, payload }),
    ended: (reason) => {
      if (reason === "complete") lag = setTimeout(sendDone, doneLagMs);
      else if (reason === "timeout") sendDone();
      // The client has stopped the query itself and does not wait for "done".
      else finish();
    },
  };
  const flush = (): void => {
    queue.flush();
    considerEnd();
  };
  return { listener, flush, stop: () => clearTimeout(lag) };
}

interface QueryRecord {
  readonly type: "ack" | "response" | "done";
  readonly from: string;
  readonly payload: Uint8Array | undefined;
}

function queryRecord({ type, from, payload }: QueryRecord) {
  return { From: from, Payload: payload === undefined || payload.length === 0 ? null : payload, Type: type };
}
