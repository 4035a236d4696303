/** An HTTP server that shows a cluster: a page, an API, and metrics. */

import { randomBytes } from "node:crypto";
import { createServer as createHttpServer, type Server } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { type Endpoint, formatEndpoint } from "../base/address.ts";
import { SerfError } from "../base/errors.ts";
import { connectSerf } from "../client/client.ts";
import type { Cluster } from "./cluster.ts";
import { ClusterWatch, type WatchOptions } from "./cluster-watch.ts";
import { ConnectionPool } from "./connection-pool.ts";
import { Coordinates } from "./coordinates.ts";
import { checkExposure, readPublicUrl } from "./exposure.ts";
import { Access } from "./http/access.ts";
import { createListener } from "./http/app.ts";
import { type Limits, limitsDefault, reconnect } from "./limits.ts";
import { LogFeed } from "./log-feed.ts";
import { ClusterMetrics } from "./metrics.ts";

export { readTls } from "./exposure.ts";

export interface DashboardOptions extends WatchOptions {
  readonly cluster: Cluster;
  /** "127.0.0.1:7380". Port 0 chooses a free port. */
  readonly listen: string;
  /** The address and key of the agent, for further connections. */
  readonly rpcAddress: string;
  readonly rpcAuthKey?: string;
  /** The address at which a proxy offers the server. */
  readonly publicUrl?: string;
  /** Empty: everyone on this machine may use the server. */
  readonly token?: string;
  readonly readOnly?: boolean;
  /** Certificate and key in PEM. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  readonly limits?: Partial<Limits>;
}

export interface DashboardServer {
  /** "http://127.0.0.1:7380" */
  readonly url: string;
  /** Everyone on this machine can use the server. */
  readonly isOpen: boolean;
  close(): Promise<void>;
}

/** How long a client can take to send its headers, and a whole request. */
const headersMs = 10_000;
const requestMs = 60_000;

/** Resolves when the server listens and knows the members. Rejects with a SerfError. */
export async function startDashboard(options: DashboardOptions): Promise<DashboardServer> {
  const { cluster, listen, readOnly = false, rpcAddress, rpcAuthKey: authKey = "", tls, token = "" } = options;
  const endpoint = checkExposure({ listen, token, hasTls: tls !== undefined });
  const publicUrl = readPublicUrl(options.publicUrl ?? "");
  const limits = { ...limitsDefault, ...options.limits };
  const scheme = tls === undefined ? "http" : "https";
  const socketOptions = { maxHeaderSize: limits.headerBytesMax, headersTimeout: headersMs, requestTimeout: requestMs };
  const server = tls === undefined ? createHttpServer(socketOptions) : createHttpsServer({ ...socketOptions, ...tls });
  server.maxConnections = limits.connectionsMax;
  const watch = await ClusterWatch.start(cluster, options);
  const coordinates = new Coordinates(cluster, watch.members);
  const epoch = randomBytes(4).toString("hex");
  const metrics = new ClusterMetrics(cluster, watch, coordinates);
  const logs = new LogFeed(cluster);
  const pool = new ConnectionPool((signal) => connectSerf({ address: rpcAddress, authKey, signal }));
  const dashboard = { cluster, pool, watch, coordinates, metrics, logs, epoch, rpcAddress, publicUrl, readOnly };
  server.on("request", createListener(dashboard, new Access(token, scheme, publicUrl), limits));
  try {
    await bind(server, endpoint);
  } catch (error) {
    watch.stop();
    throw error;
  }
  const { port } = server.address() as AddressInfo;
  return {
    url: `${scheme}://${formatEndpoint({ ...endpoint, port })}`,
    isOpen: token === "",
    async close() {
      watch.stop();
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
      pool.close();
    },
  };
}

/** Connects to an agent and starts a server for its cluster. Rejects as `connectSerf` and `startDashboard` do. */
export async function serveAgent(
  { address, authKey }: { readonly address: string; readonly authKey: string },
  options: Omit<DashboardOptions, "cluster" | "rpcAddress">,
): Promise<DashboardServer> {
  const cluster = await connectSerf({ address, authKey, reconnect });
  try {
    const server = await startDashboard({ ...options, cluster, rpcAddress: address, rpcAuthKey: authKey });
    return {
      ...server,
      async close() {
        await server.close();
        cluster.close();
      },
    };
  } catch (error) {
    cluster.close();
    throw error;
  }
}

function bind(server: Server, endpoint: Endpoint): Promise<void> {
  return new Promise((resolve, reject) => {
    const failed = (error: NodeJS.ErrnoException): void => {
      const advice = error.code === "EADDRINUSE" ? "Another process uses the port. Choose another one." : error.message;
      reject(
        new SerfError("LISTEN_FAILED", `Cannot listen on ${formatEndpoint(endpoint)}. ${advice}`, { cause: error }),
      );
    };
    server.once("error", failed);
    server.listen(endpoint.port, endpoint.address, () => {
      server.off("error", failed);
      resolve();
    });
  });
}
