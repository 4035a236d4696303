import { createHash, timingSafeEqual } from "node:crypto";
import { createServer, type Server, type Socket } from "node:net";
import { canonicalIp, formatEndpoint } from "../../base/address.ts";
import type { Logger, LogLevel, Metrics } from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import { nodeClock } from "../../host/node-clock.ts";
import { admitsOnlyOwner, whyNotOwner } from "./client-identity.ts";
import { listenForClients } from "./rpc-listener.ts";
import { MemberListEncoder } from "./rpc-records.ts";
import { RpcSession } from "./rpc-session.ts";
import type { ServedAgent } from "./served-agent.ts";

export interface RpcServerOptions {
  /** "host:port" or "unix:///path". An empty host means all addresses. With port 0, the system chooses a free port. */
  readonly listen: string;
  /** The key that clients must send. Empty if none is needed. */
  readonly authKey: string;
  readonly agent: ServedAgent;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly limits?: Partial<RpcLimits>;
  /** Called whenever the server's buffers for clients have grown by a few megabytes, so that memory can be checked. */
  readonly grew?: () => void;
}

/** Limits the resources that clients can use. HashiCorp Serf has no such limits: see docs/reference/DIFFERENCES.md. */
export interface RpcLimits {
  /** The limit on authenticated connections. Further ones get an error and are closed. */
  readonly clientsMax: number;
  /** The limit on connections that have not authenticated yet. Further ones are closed at once. */
  readonly unauthenticatedMax: number;
  /** The time limit for the handshake, and for authentication if a key is set. A slower client is disconnected. */
  readonly authTimeoutMs: number;
  readonly frameBytesMaxBeforeAuth: number;
  readonly frameBytesMax: number;
}

const defaultLimits: RpcLimits = {
  clientsMax: 4_096,
  unauthenticatedMax: 64,
  authTimeoutMs: 10_000,
  frameBytesMaxBeforeAuth: 64 * 1024,
  frameBytesMax: 1024 * 1024,
};

/** The growth of the server's buffers after which `grew` is called again. */
const growthBytes = 4 * 1024 * 1024;

/** The period in which only one line of each kind is logged, so that many connections cannot fill the log. */
const repeatPeriodMs = 60_000;

/** How long a closing server waits for pending answers. */
const closeTimeoutMs = 1_000;

export interface RpcServer {
  /** The address on which it listens, such as "127.0.0.1:7373" or "unix:///run/serf.sock". */
  readonly address: string;
  /** Rejects new clients while `wanted` is true. With `costly`, also closes clients that use much memory. */
  shedLoad(wanted: boolean, costly?: boolean): void;
  /** Demands this key from now on, or none for "". If the key has changed, closes the connections of all clients. */
  setAuthKey(authKey: string): void;
  /** Stops listening, waits up to a second for pending answers, and closes every connection. */
  close(): Promise<void>;
}

/** Listens for RPC clients of this agent. Rejects with INVALID_ADDRESS, ADDRESS_IN_USE or LISTEN_FAILED. */
export async function createRpcServer(options: RpcServerOptions): Promise<RpcServer> {
  const connections = new Connections(options);
  // A client may send all its requests and close its side before it reads the answers.
  const server = createServer({ allowHalfOpen: true, noDelay: true, keepAlive: true }, (socket) =>
    connections.accept(socket),
  );
  const address = await listenForClients(server, options.listen);
  server.on("error", (error) =>
    connections.logRateLimited("ERR", "accept", `Failed to accept client: ${error.message}`),
  );
  return {
    address,
    shedLoad: (wanted, costly = false) => connections.shedLoad(wanted, costly),
    setAuthKey: (authKey) => connections.setAuthKey(authKey),
    close: () => closeServer(server, connections),
  };
}

class Connections {
  private readonly options: RpcServerOptions;
  private readonly limits: RpcLimits;
  private readonly sessions = new Map<RpcSession, Socket>();
  private readonly memberList = new MemberListEncoder();
  private readonly rateLimitedLog: RateLimitedLog;
  private authKey: string;
  private unauthenticated = 0;
  private accepted = 0;
  private grownBytes = 0;
  private isShedding = false;

  constructor(options: RpcServerOptions) {
    this.options = options;
    this.limits = { ...defaultLimits, ...options.limits };
    this.authKey = options.authKey;
    const { logger } = options;
    this.rateLimitedLog = new RateLimitedLog({ logger, clock: nodeClock, periodMs: repeatPeriodMs, subjectsMax: 8 });
  }

  accept(socket: Socket): void {
    const { agent, listen, logger, metrics } = this.options;
    const { authKey } = this;
    // Without a listener, a socket error would end the process. A "close" event always follows.
    socket.on("error", () => {});
    if (this.unauthenticated >= this.limits.unauthenticatedMax) {
      socket.destroy();
      metrics.increment("agent.ipc.refused");
      const why = `${this.unauthenticated} connections have not authenticated yet`;
      this.logRateLimited("WARN", "unauthenticated", `Refusing clients: ${why}`);
      return;
    }
    const trustedClients = this.sessions.size - this.unauthenticated;
    const refused = this.isShedding || trustedClients >= this.limits.clientsMax;
    if (refused) {
      metrics.increment("agent.ipc.refused");
      const why = this.isShedding ? "memory or open files are short" : `${trustedClients} are connected`;
      this.logRateLimited("WARN", "clients", `Refusing clients: ${why}`);
    }
    this.accepted += 1;
    const remoteAddress = describeRemote(socket, this.accepted);
    logger.log("INFO", `agent.ipc: Accepted client: ${remoteAddress}`);
    metrics.increment("agent.ipc.accept");
    this.unauthenticated += 1;
    let trusted = false;
    const trust = (): void => {
      if (trusted) return;
      trusted = true;
      this.unauthenticated -= 1;
      clearTimeout(deadline);
    };
    const deadline = setTimeout(() => {
      logger.log("WARN", `agent.ipc: Closing ${session.name}: no handshake or authentication in time`);
      socket.destroy();
    }, this.limits.authTimeoutMs);
    const session = new RpcSession(socket, remoteAddress, {
      memberList: this.memberList,
      agent,
      logger,
      metrics,
      isAuthKey: authKey === "" ? undefined : (key) => this.checkKey(key, authKey, remoteAddress),
      whyNotOwner: async () => (admitsOnlyOwner(listen, authKey) ? undefined : whyNotOwner(socket)),
      ...this.limits,
      refused,
      grew: (bytes) => this.recordGrowth(bytes),
      trusted: trust,
    });
    this.sessions.set(session, socket);
    socket.once("close", () => {
      trust();
      this.sessions.delete(session);
    });
    void session.run();
  }

  setAuthKey(authKey: string): void {
    if (authKey === this.authKey) return;
    this.authKey = authKey;
    this.options.logger.log("INFO", "agent.ipc: rpc_auth has changed. Closing all clients");
    this.closeAll();
  }

  closeAll(): void {
    for (const session of this.sessions.keys()) session.close();
  }

  destroyAll(): void {
    for (const socket of this.sessions.values()) socket.destroy();
  }

  shedLoad(wanted: boolean, costly: boolean): void {
    this.isShedding = wanted;
    if (!wanted || !costly) return;
    for (const [session, socket] of this.sessions) {
      if (!session.isCostly) continue;
      this.logRateLimited(
        "WARN",
        "costly",
        `Closing ${session.name}: memory is short, and this client uses much of it`,
      );
      socket.destroy();
    }
  }

  private checkKey(given: string, expected: string, remoteAddress: string): boolean {
    const isRight = isSameKey(given, expected);
    if (!isRight) this.logRateLimited("WARN", "wrong-key", `Wrong rpc_auth key from ipc.client: ${remoteAddress}`);
    return isRight;
  }

  private recordGrowth(bytes: number): void {
    this.grownBytes += bytes;
    if (this.grownBytes < growthBytes) return;
    this.grownBytes = 0;
    this.options.grew?.();
  }

  logRateLimited(level: LogLevel, kind: string, text: string): void {
    this.rateLimitedLog.log(level, kind, `agent.ipc: ${text}`);
  }
}

async function closeServer(server: Server, connections: Connections): Promise<void> {
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  connections.closeAll();
  const timer = setTimeout(() => connections.destroyAll(), closeTimeoutMs);
  await closed;
  clearTimeout(timer);
}

/**
 * Formats the client's address as HashiCorp Serf does. An IPv4 address is not shown as mapped into IPv6. Clients of a
 * Unix socket have no address and are "@", with a number to distinguish them.
 */
function describeRemote({ remoteAddress, remotePort = 0 }: Socket, number: number): string {
  if (remoteAddress === undefined) return `@${number}`;
  return formatEndpoint({ address: canonicalIp(remoteAddress) ?? remoteAddress, port: remotePort });
}

/** Compares in constant time, so that the duration does not reveal parts of the key. */
function isSameKey(one: string, other: string): boolean {
  const digest = (key: string): Buffer => createHash("sha256").update(key).digest();
  return timingSafeEqual(digest(one), digest(other));
}
