/** The requests of clients on the balancer's machine, and their results. */

import { join } from "node:path";
import type { RunningProcess } from "../../support/system/processes.ts";
import type { Server } from "./server.ts";

export type Route = "haproxy" | "nginx" | "dns";

export interface Request {
  readonly route: Route;
  readonly path: string;
  readonly beganMs: number;
  readonly endedMs: number;
  /** Undefined if no answer of a backend has begun. */
  readonly backend?: string;
  readonly port?: string;
  /** HAProxy has chosen the backend by the request's cookie. */
  readonly isSticky?: true;
  /** Undefined if it has succeeded. */
  readonly problem?: string;
}

export class Clients {
  readonly requests: readonly Request[];
  private readonly routes: readonly Route[];
  private readonly program: RunningProcess;

  constructor(server: Server, routes: readonly Route[], perSecond: number, downloadEveryMs: number, site = "web") {
    this.routes = routes;
    const script = join(import.meta.dirname, "client.mjs");
    this.program = server.start([process.execPath, script, site, `${perSecond}`, `${downloadEveryMs}`, ...routes]);
    this.requests = collectJsonLines(this.program);
  }

  /** The routes by which a request that began after this time has reached the backend, given by name or port. */
  routesTo(backend: string, sinceMs: number): ReadonlySet<Route> {
    const recent = this.requests.slice(this.requests.findLastIndex(({ endedMs }) => endedMs < sinceMs) + 1);
    return new Set(
      recent.flatMap((one) => ([one.backend, one.port].includes(backend) && one.beganMs >= sinceMs ? one.route : [])),
    );
  }

  isServedBy(backend: string, sinceMs: number): boolean {
    return this.routesTo(backend, sinceMs).size === this.routes.length;
  }

  sendLongRequests(): void {
    this.program.signal("SIGUSR2");
  }

  /** Waits for the open requests. */
  async stop(): Promise<void> {
    this.program.signal("SIGINT");
    if ((await this.program.exited) !== 0) throw new Error(this.program.describe());
  }
}

/** Returns a list that grows with each line that the program prints. */
export function collectJsonLines<T>(program: RunningProcess): readonly T[] {
  const all: T[] = [];
  let rest = "";
  program.onStdout((text) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop()!;
    all.push(...lines.map((line) => JSON.parse(line)));
  });
  return all;
}
