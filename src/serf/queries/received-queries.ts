import type { Host } from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import { mark } from "../../base/marks.ts";
import { LamportBuffer } from "../lamport-buffer.ts";
import { LamportClock } from "../lamport-clock.ts";
import { NamedCounter } from "../named-counter.ts";
import { decideAddressed, type FilteredNode } from "./query-filter.ts";
import { type QueryMessage, queryFlags } from "./query-messages.ts";

/** Handles the queries that this node must answer. */
export interface QueryReceiver {
  self(): FilteredNode;
  acknowledge(query: QueryMessage): void;
  /** Called once for each query. */
  take(query: QueryMessage): void;
  /** Called when the asker asks this node again. */
  answerAgain(query: QueryMessage): void;
  mayPassOn(query: QueryMessage): boolean;
}

/**
 * The queries that gossip brings, and those of this node. Every node gossips a query, and each node that the query
 * selects handles it once.
 */
export class ReceivedQueries {
  readonly clock = new LamportClock();
  /** The ids of the queries of each Lamport time. */
  private readonly buffer: LamportBuffer<number>;
  private readonly counter: NamedCounter;
  private readonly receiver: QueryReceiver;
  private readonly limitedLog: RateLimitedLog;
  /** Queries from before this time are ignored: this node received them before it restarted. */
  private minimumTime = 0;

  constructor(bufferLength: number, receiver: QueryReceiver, host: Host) {
    this.buffer = new LamportBuffer(bufferLength, (a, b) => a === b);
    this.counter = new NamedCounter("serf.queries", host.metrics);
    this.receiver = receiver;
    this.limitedLog = RateLimitedLog.perMinute(host);
  }

  /** Returns true if the query is new and must be passed on. */
  receive(query: QueryMessage): boolean {
    this.clock.witness(query.lamportTime);
    if (query.lamportTime < this.minimumTime) return false;
    const admission = this.buffer.admit(query.lamportTime, this.clock.time, query.id);
    if (admission === "too-old") {
      mark("a query is too old");
      const times = `from time ${query.lamportTime} (current: ${this.clock.time})`;
      this.warn("too-old", `received old query ${query.name} ${times}`);
    }
    // Duplicates from gossip are not answered again. A copy with `noBroadcast` is answered, because it comes straight
    // from the asker, which got no ack or answer from this node.
    const isRepeated = admission === "seen" && (query.flags & queryFlags.noBroadcast) !== 0;
    if (isRepeated && this.selectsThisNode(query)) this.receiver.answerAgain(query);
    if (admission !== "new") return false;
    this.counter.increment(query.name);
    if (this.selectsThisNode(query)) {
      if ((query.flags & queryFlags.ack) !== 0) this.receiver.acknowledge(query);
      this.receiver.take(query);
    }
    return (query.flags & queryFlags.noBroadcast) === 0 && this.receiver.mayPassOn(query);
  }

  /** Continues after the last query that a former process of this node received. */
  resumeAfter(lamportTime: number): void {
    this.clock.witness(lamportTime);
    this.minimumTime = lamportTime + 1;
  }

  private selectsThisNode({ filters }: QueryMessage): boolean {
    if (filters === undefined) return true;
    const addressed = decideAddressed(filters, this.receiver.self());
    if (typeof addressed === "boolean") return addressed;
    this.warn("filter", addressed.problem);
    return false;
  }

  private warn(subject: string, text: string): void {
    this.limitedLog.log("WARN", subject, `serf: ${text}`);
  }
}
