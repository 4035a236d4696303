import type { QueryEvent } from "../../serf/events/events.ts";

/** Beyond this number, the oldest query is removed, so a client that never answers cannot fill the agent's memory. */
const pendingMax = 4096;

interface PendingQuery {
  readonly query: QueryEvent;
  readonly timer: NodeJS.Timeout;
}

/** The queries that one client has received and can still answer. The client refers to each query by an ID. */
export class PendingQueries {
  private readonly pending = new Map<number, PendingQuery>();
  private lastId = 0;

  /** Returns an ID for the query. The ID is valid until the query's timeout. */
  register(query: QueryEvent): number {
    this.lastId += 1;
    const id = this.lastId;
    const timer = setTimeout(() => this.pending.delete(id), query.timeoutMs).unref();
    this.pending.set(id, { query, timer });
    if (this.pending.size > pendingMax) this.forget(this.pending.keys().next().value!);
    return id;
  }

  find(id: number): QueryEvent | undefined {
    return this.pending.get(id)?.query;
  }

  clear(): void {
    for (const id of [...this.pending.keys()]) this.forget(id);
  }

  private forget(id: number): void {
    clearTimeout(this.pending.get(id)?.timer);
    this.pending.delete(id);
  }
}
