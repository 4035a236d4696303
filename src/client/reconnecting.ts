import { SerfError } from "../base/errors.ts";
import type { Random, Timer, Timers } from "../base/host.ts";
import { backoffMs } from "../base/limits/backoff.ts";
import { type CommandName, type RecordOf, type RequestOf, type ResponseOf, rpcErrors } from "../rpc/commands.ts";
import {
  type AgentLink,
  type ConnectionEnd,
  connectionClosed,
  type ResponseWithError,
  type RpcConnection,
  type StreamingCommand,
  type StreamReceiver,
} from "./connection.ts";
import type { ReconnectOptions } from "./options.ts";
import { QueryNumbers } from "./query-numbers.ts";

/** The settings and functions that a `ReconnectingLink` needs to connect again. */
export interface ReconnectSettings {
  readonly address: string;
  readonly limits: Required<ReconnectOptions>;
  readonly timers: Timers;
  readonly random: Pick<Random, "fraction">;
  connect(signal: AbortSignal): Promise<RpcConnection>;
}

export const realTimersAndRandom: Pick<ReconnectSettings, "timers" | "random"> = {
  timers: {
    after: (delayMs, fire) => {
      const timer = setTimeout(fire, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
  },
  random: { fraction: Math.random },
};

interface WaitingCall {
  start(connection: RpcConnection): void;
  reject(reason: SerfError): void;
}

/** A stream that is opened again on each connection. */
interface DurableStream {
  open(connection: RpcConnection): void;
  close(failure: SerfError | undefined): void;
}

/**
 * A link that replaces a broken connection with a new one. Each call is sent at most once. Streams are opened again,
 * except queries.
 */
export class ReconnectingLink implements AgentLink {
  readonly ended: Promise<ConnectionEnd>;
  private readonly settings: ReconnectSettings;
  private readonly dialing = new AbortController();
  private readonly streams = new Set<DurableStream>();
  private readonly waiting = new Set<WaitingCall>();
  private readonly queryNumbers = new QueryNumbers();
  private connection: RpcConnection | undefined;
  private end: ConnectionEnd | undefined;
  private readonly endSignal = Promise.withResolvers<ConnectionEnd>();
  /** Failed attempts in a row. */
  private failures = 0;
  private lastFailure: SerfError = connectionClosed();
  /** The number of attempts to reconnect, which sets the backoff. It is reset once a connection has stayed open. */
  private attempts = 0;
  private backoffTimer: Timer | undefined;

  constructor(first: RpcConnection, settings: ReconnectSettings) {
    this.settings = settings;
    this.ended = this.endSignal.promise;
    this.adoptConnection(first);
  }

  call<C extends CommandName>(command: C, request: RequestOf<C>): Promise<ResponseOf<C>> {
    return this.onceConnected(async (connection) =>
      connection.call(command, command === "respond" ? this.withAgentNumber(request) : request),
    );
  }

  callForReport<C extends CommandName>(command: C, request: RequestOf<C>): Promise<ResponseWithError<C>> {
    return this.onceConnected((connection) => connection.callForReport(command, request));
  }

  open<C extends StreamingCommand>(
    command: C,
    request: RequestOf<C>,
    receiver: StreamReceiver<C>,
  ): () => Promise<void> {
    return command === "query"
      ? this.openOnce(command, request, receiver)
      : this.openDurable(command, request, receiver);
  }

  close(): void {
    this.finish({ reason: "closed" });
  }

  /**
   * Opens the stream of a query, which is not opened again after a reconnect. The client cannot know whether the agent
   * has already sent the query to the members.
   */
  private openOnce<C extends StreamingCommand>(command: C, request: RequestOf<C>, receiver: StreamReceiver<C>) {
    let isWanted = true;
    let stop = async (): Promise<void> => {
      isWanted = false;
    };
    const open = async (connection: RpcConnection): Promise<void> => {
      if (isWanted) stop = connection.open(command, request, receiver);
    };
    this.onceConnected(open).catch((reason: SerfError) => receiver.rejected(reason));
    return () => stop();
  }

  private openDurable<C extends StreamingCommand>(command: C, request: RequestOf<C>, receiver: StreamReceiver<C>) {
    let stop = async (): Promise<void> => undefined;
    let missed = this.connection === undefined;
    const inner: StreamReceiver<C> = {
      accepted: () => {
        receiver.accepted(missed);
        missed = false;
      },
      rejected: (reason) => {
        this.streams.delete(durable);
        receiver.rejected(reason);
      },
      record: (record) => receiver.record(command === "stream" ? this.withClientNumber(record) : record),
      closed: () => {
        missed = true;
      },
    };
    const durable: DurableStream = {
      open: (connection) => {
        stop = connection.open(command, request, inner);
      },
      close: (failure) => receiver.closed(failure),
    };
    if (this.end !== undefined) {
      receiver.closed(connectionClosed());
      return stop;
    }
    this.streams.add(durable);
    if (this.connection !== undefined) durable.open(this.connection);
    return () => {
      this.streams.delete(durable);
      return stop();
    };
  }

  private withClientNumber<R>(record: R): R {
    return this.queryNumbers.toClientNumber(record as RecordOf<"stream">) as R;
  }

  private withAgentNumber<R>(request: R): R {
    return this.queryNumbers.toAgentNumber(request as RequestOf<"respond">) as R;
  }

  /** Calls `use` now, or when there is a connection again. */
  private onceConnected<T>(use: (connection: RpcConnection) => Promise<T>): Promise<T> {
    if (this.connection !== undefined) return use(this.connection);
    if (this.end !== undefined) return Promise.reject(connectionClosed());
    const { limits, timers } = this.settings;
    if (this.waiting.size >= limits.callsWaitingMax)
      return Promise.reject(this.notConnectedError(`${limits.callsWaitingMax} calls are waiting already`));
    return new Promise((resolve, reject) => {
      const timer = timers.after(limits.callWaitMs, () => {
        this.waiting.delete(call);
        reject(this.notConnectedError(`waited ${limits.callWaitMs} ms`));
      });
      const call: WaitingCall = {
        start: (connection) => {
          timer.cancel();
          use(connection).then(resolve, reject);
        },
        reject: (reason) => {
          timer.cancel();
          reject(reason);
        },
      };
      this.waiting.add(call);
    });
  }

  private notConnectedError(why: string): SerfError {
    const { address } = this.settings;
    const message = `not connected to ${address}, ${why}: ${this.lastFailure.message}`;
    return new SerfError("CONNECTION_FAILED", message, { cause: this.lastFailure });
  }

  private adoptConnection(connection: RpcConnection): void {
    const { limits, timers } = this.settings;
    this.failures = 0;
    // Reset the backoff only after the connection has stayed open for a while. Otherwise the client would reconnect
    // in a tight loop to an agent that closes each connection at once.
    this.backoffTimer = timers.after(limits.delayMaxMs, () => {
      this.attempts = 0;
    });
    this.connection = connection;
    connection.watch((end) => this.handleLostConnection(end));
    // The connection may have ended already.
    if (this.connection === undefined) return;
    for (const stream of this.streams) stream.open(connection);
    const calls = [...this.waiting];
    this.waiting.clear();
    for (const call of calls) call.start(connection);
  }

  private handleLostConnection({ error }: ConnectionEnd): void {
    if (this.end !== undefined) return;
    this.backoffTimer?.cancel();
    this.connection = undefined;
    this.queryNumbers.nextConnection();
    this.lastFailure = error ?? connectionClosed();
    if (isRefusal(this.lastFailure)) this.finish({ reason: "error", error: this.lastFailure });
    else this.connectLater();
  }

  /** Half of the delay is random, so that the clients of one agent do not all reconnect at the same moment. */
  private connectLater(): void {
    const { limits, random, timers } = this.settings;
    const delayMs = backoffMs(this.attempts, limits.delayMinMs, limits.delayMaxMs);
    this.attempts += 1;
    this.backoffTimer = timers.after(delayMs * (0.5 + random.fraction() / 2), () => void this.connect());
  }

  private async connect(): Promise<void> {
    try {
      const connection = await this.settings.connect(this.dialing.signal);
      if (this.end === undefined) this.adoptConnection(connection);
      else connection.close();
    } catch (error) {
      if (this.end === undefined) this.handleFailedAttempt(error as SerfError);
    }
  }

  private handleFailedAttempt(error: SerfError): void {
    this.failures += 1;
    this.lastFailure = error;
    if (isRefusal(error) || this.failures >= this.settings.limits.attemptsMax) this.finish({ reason: "error", error });
    else this.connectLater();
  }

  private finish(end: ConnectionEnd): void {
    if (this.end !== undefined) return;
    this.end = end;
    this.backoffTimer?.cancel();
    this.dialing.abort();
    for (const call of this.waiting) call.reject(end.error ?? connectionClosed());
    this.waiting.clear();
    this.connection?.close();
    this.connection = undefined;
    for (const stream of this.streams) stream.close(end.error);
    this.streams.clear();
    this.endSignal.resolve(end);
  }
}

/** Whether the agent has refused the client for a reason that a retry cannot change, such as a wrong key. */
function isRefusal({ code, message }: SerfError): boolean {
  return code === "AGENT_ERROR" && message !== rpcErrors.tooManyClients;
}
