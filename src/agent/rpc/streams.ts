/**
 * Streams events and log lines to RPC clients. A client that reads too slowly keeps its connection but loses records.
 * So it can neither delay the agent nor fill its memory.
 */

import type { LogLevel } from "../../base/host.ts";
import { isAtLeast } from "../../base/log-level.ts";
import type { Body } from "../../rpc/commands.ts";
import type { SerfEvent } from "../../serf/events/events.ts";
import type { LogBuffer } from "../log/log-buffer.ts";
import { type EventFilter, matchesEvent } from "../scripts/event-filter.ts";
import type { PendingQueries } from "./pending-queries.ts";
import { eventBody } from "./rpc-records.ts";
import type { ServedAgent } from "./served-agent.ts";

/** The most records that are kept for a slow client by default, as in HashiCorp Serf. */
export const queuedRecordsMax = 512;
/**
 * The most events that are kept for a slow client. The limit is higher than for other records, because a burst that the
 * cluster has accepted must reach a client that pauses for a moment.
 */
export const queuedEventsMax = 16_384;

export interface RecordSink {
  /** True while the client has unread data. Records then have to wait. */
  readonly blocked: boolean;
  sendRecord(body: Body): void;
}

/** Records that wait for one client. They are encoded only when they can be sent. */
export class RecordQueue<T> {
  private readonly sink: RecordSink;
  private readonly toBody: (record: T) => Body;
  private readonly lengthMax: number;
  private readonly waiting: T[] = [];
  /**
   * The number of records in `waiting` that were already sent. `flush` removes them together, because each removal
   * moves all remaining records, which may be tens of thousands.
   */
  private sent = 0;

  constructor(sink: RecordSink, toBody: (record: T) => Body, lengthMax = queuedRecordsMax) {
    this.lengthMax = lengthMax;
    this.sink = sink;
    this.toBody = toBody;
  }

  /** Returns false if the record was dropped, because too many are waiting. */
  offer(record: T): boolean {
    if (this.waiting.length >= this.lengthMax) return false;
    this.offerLast(record);
    return true;
  }

  /** Adds a record that must not be dropped. */
  offerLast(record: T): void {
    this.waiting.push(record);
    this.flush();
  }

  get isEmpty(): boolean {
    return this.waiting.length === 0;
  }

  /** Sends waiting records until the client does not accept more. */
  flush(): void {
    while (this.sent < this.waiting.length && !this.sink.blocked)
      this.sink.sendRecord(this.toBody(this.waiting[this.sent++]!));
    this.waiting.splice(0, this.sent);
    this.sent = 0;
  }
}

export interface ClientStream {
  /** Call this when the client has read its data. */
  flush(): void;
  stop(): void;
}

/** The record that a client gets in place of the events that it has lost. */
interface Missed {
  readonly kind: "missed";
  readonly count: number;
}

export interface EventStreamTarget {
  readonly sink: RecordSink;
  readonly queries: PendingQueries;
  /** Whether the client asked for the number of lost events. */
  readonly reportMissed: boolean;
}

/**
 * Streams the events that match any of the filters. The client can answer the queries among them. `dropped` is called
 * for each lost event.
 */
export function streamEvents(
  agent: ServedAgent,
  filters: readonly EventFilter[],
  { sink, queries, reportMissed }: EventStreamTarget,
  dropped: () => void,
): ClientStream {
  const toBody = (event: SerfEvent | Missed): Body =>
    event.kind === "missed"
      ? { Event: "missed", Missed: event.count }
      : eventBody(event, (query) => queries.register(query));
  const queue = new RecordQueue(sink, toBody, queuedEventsMax);
  let missed = 0;
  const flush = (): void => {
    queue.flush();
    if (missed === 0 || !reportMissed || !queue.offer({ kind: "missed", count: missed })) return;
    missed = 0;
  };
  const stop = agent.onEvent((event) => {
    if (!filters.some((filter) => matchesEvent(filter, event))) return;
    // After a loss, the number of lost events is sent before the next event.
    if (missed > 0 && reportMissed) flush();
    if (queue.offer(event)) return;
    missed += 1;
    dropped();
  });
  return { flush, stop };
}

/**
 * Streams the stored log lines and then new ones, from `level` upwards.
 *
 * `dropped` is called for the first lost line, and again only after another line was sent. `dropped` itself logs a
 * line, so calling it for every lost line would recurse forever.
 */
export function streamLogs(logs: LogBuffer, level: LogLevel, sink: RecordSink, dropped: () => void): ClientStream {
  const queue = new RecordQueue<string>(sink, (line) => ({ Log: line }));
  let dropping = false;
  const offer = (line: string, lineLevel: LogLevel): void => {
    if (!isAtLeast(lineLevel, level)) return;
    const wasDropping = dropping;
    dropping = !queue.offer(line);
    if (dropping && !wasDropping) dropped();
  };
  const stop = logs.subscribe(offer);
  return { flush: () => queue.flush(), stop };
}
