import { messageOf } from "../../base/errors.ts";
import type { SerfClient } from "../../client/client.ts";
import { Problem } from "../http/problem.ts";

/** This many idle connections stay open for reuse, because agents log each new connection. */
const idleMax = 4;

/** An agent answers the calls of a connection in order. So each call that can take long gets a connection to itself. */
export class ConnectionPool {
  private readonly connect: () => Promise<SerfClient>;
  private readonly idle = new Set<SerfClient>();
  /** The idle connections, and those in use. */
  private readonly all = new Set<SerfClient>();
  private isClosed = false;
  private opening: Promise<void> | undefined;

  constructor(connect: () => Promise<SerfClient>) {
    this.connect = connect;
  }

  /**
   * Runs `call` on a connection that no other call uses. An abort of `signal` closes the connection, so that a
   * caller that gives up leaves no connection busy.
   */
  async use<T>(signal: AbortSignal, call: (client: SerfClient) => Promise<T>): Promise<T> {
    while (this.idle.size === 0) {
      signal.throwIfAborted();
      // Opens one connection at a time, because agents accept few clients that have not authenticated yet.
      this.opening ??= this.open().finally(() => {
        this.opening = undefined;
      });
      await this.opening;
    }
    const client = this.idle.values().next().value!;
    this.idle.delete(client);
    const close = (): void => client.close();
    signal.addEventListener("abort", close);
    try {
      signal.throwIfAborted();
      const result = await call(client);
      if (!signal.aborted && this.idle.size < idleMax) this.idle.add(client);
      return result;
    } finally {
      signal.removeEventListener("abort", close);
      // A failed call's connection is not reused: an agent closes the connection after an unknown command.
      if (!this.idle.has(client)) close();
    }
  }

  /** Closes even the connections that are in use, because an open connection would keep the process alive. */
  close(): void {
    this.isClosed = true;
    for (const client of this.all) client.close();
  }

  private async open(): Promise<void> {
    const client = await this.connect().catch((error) => {
      throw new Problem(503, `The agent does not answer: ${messageOf(error)}`, { "Retry-After": "2" });
    });
    if (this.isClosed) {
      client.close();
      throw new Problem(503, "The dashboard is stopping");
    }
    void client.ended.then(() => {
      this.all.delete(client);
      this.idle.delete(client);
    });
    this.all.add(client);
    this.idle.add(client);
  }
}
