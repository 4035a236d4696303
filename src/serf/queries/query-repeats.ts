import type { Host, Timer } from "../../base/host.ts";
import type { SerfMember } from "../members/member.ts";

/** A query is repeated after 2/8 of its timeout, when quick answers have arrived, and after each further eighth. */
const eighths = 8;
const firstRound = 2;
/** Members per batch, with a pause between two batches, so that their acks fit into the receive buffer of this node. */
const membersAtOnce = 32;
const pauseMs = 10;

export interface RepeatedQuery {
  readonly timeoutMs: number;
  /** Returns the members whose acks or answers are probably lost. */
  findSilent(): readonly SerfMember[];
  /** Sends the query to these members again. */
  send(members: readonly SerfMember[]): void;
}

/**
 * Sends a query again to members that did not answer, until its time is up. Gossip sends a query several times, but an
 * ack or an answer is a single packet, which can be lost.
 */
export class QueryRepeats {
  private readonly query: RepeatedQuery;
  private readonly host: Host;
  private readonly beganMs: number;
  private timer: Timer | undefined;

  constructor(query: RepeatedQuery, host: Host) {
    this.query = query;
    this.host = host;
    this.beganMs = host.clock.monotonicMs();
    this.awaitRound(firstRound);
  }

  stop(): void {
    this.timer?.cancel();
  }

  private awaitRound(round: number): void {
    if (round === eighths) return;
    const dueMs = this.beganMs + (this.query.timeoutMs * round) / eighths;
    const delayMs = Math.max(0, dueMs - this.host.clock.monotonicMs());
    this.timer = this.host.timers.after(delayMs, () => this.proceed(round, this.query.findSilent()));
  }

  private proceed(round: number, silent: readonly SerfMember[]): void {
    if (silent.length > 0) this.query.send(silent.slice(0, membersAtOnce));
    const others = silent.slice(membersAtOnce);
    if (others.length === 0) this.awaitRound(round + 1);
    else this.timer = this.host.timers.after(pauseMs, () => this.proceed(round, others));
  }
}
