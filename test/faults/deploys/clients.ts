/** The clients of the shop, on a machine of their own. */

import { join } from "node:path";
import type { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";
import { collectJsonLines } from "../pools/clients.ts";
import type { Server } from "../pools/server.ts";

export interface Request {
  readonly front: string;
  readonly kind: string;
  /** The short requests of each balancer are numbered. */
  readonly turn?: number;
  readonly beganMs: number;
  readonly endedMs: number;
  /** Undefined if no answer of an instance has begun. */
  readonly member?: string;
  readonly version?: string;
  /** Undefined if it has succeeded. */
  readonly problem?: string;
}

/** Enough requests to reach each server of a pool. */
const streak = 8;

export class Clients {
  readonly requests: readonly Request[];
  private readonly program: RunningProcess;

  private constructor(program: RunningProcess) {
    this.program = program;
    this.requests = collectJsonLines(program);
  }

  static async start(server: Server, fronts: readonly string[], longUploadMs: number): Promise<Clients> {
    const program = server.start([
      process.execPath,
      join(import.meta.dirname, "client.mjs"),
      `${longUploadMs}`,
      ...fronts,
    ]);
    const clients = new Clients(program);
    await waitFor(() => clients.requests.length > 0, { what: "the clients", witnesses: [program] });
    return clients;
  }

  /** The successful requests that began after this time. */
  answersSince(sinceMs: number): Request[] {
    return this.requests.filter(({ beganMs, problem }) => beganMs > sinceMs && problem === undefined);
  }

  /** Whether several short requests in a row have succeeded. A request that hangs leaves a gap in the row. */
  areServed(front: string, sinceMs: number): boolean {
    const turns = this.answersSince(sinceMs)
      .flatMap((one) => (one.front === front ? (one.turn ?? []) : []))
      .sort((one, other) => one - other);
    return turns.some((turn, index) => turns[index + streak - 1] === turn + streak - 1);
  }

  beginLongUploads(): void {
    this.program.signal("SIGHUP");
  }

  useIdleConnections(): void {
    this.program.signal("SIGUSR2");
  }

  /** Waits for the open requests. */
  async stop(): Promise<void> {
    this.program.signal("SIGINT");
    if ((await this.program.exited) !== 0) throw new Error(this.program.describe());
  }
}
