import { assert, type RefusalCode, SerfError } from "../base/errors.ts";
import { isRejected } from "../base/rejected.ts";
import { refusalOfReleasedError } from "../platform/released-texts.ts";
import {
  type Body,
  type CommandName,
  commandDeclaration,
  type RecordOf,
  type RequestOf,
  type ResponseOf,
  responseHasBody,
  responseHeader,
  rpcErrors,
} from "../rpc/commands.ts";
import { decodeFrame, encodeFrame, FrameReader } from "../rpc/framing.ts";

/**
 * The largest message that the client accepts: far more than a list of ten thousand members needs. The agent is
 * trusted, so this only limits the memory that a faulty agent can make the client use.
 */
const frameBytesMax = 64 * 1024 * 1024;

/** The part of a socket that a connection uses. */
export interface ByteStream {
  on(event: "data", receive: (chunk: Uint8Array) => void): unknown;
  on(event: "error" | "close", listener: () => void): unknown;
  write(bytes: Uint8Array): unknown;
  /** Calls `done` when everything written has been sent. */
  end(done: () => void): unknown;
  destroy(): unknown;
  pause?(): unknown;
  resume?(): unknown;
}

/** Why a client has no connection. Only the reason "closed" means that the program asked for the end. */
export interface ConnectionEnd {
  /** "closed": `close` was called. "agent-gone": the agent closed the connection or exited. "error": see `error`. */
  readonly reason: "closed" | "agent-gone" | "error";
  /** The error with which pending calls reject. Absent after `close`. */
  readonly error?: SerfError;
}

/** Receives the agent's answer and records for a streaming command. */
export interface StreamReceiver<C extends CommandName> {
  /** The agent has accepted the request. `missed`: records may have been lost, because the connection was replaced. */
  accepted(missed: boolean): void;
  /** The agent has rejected the request. No other call follows. */
  rejected(reason: SerfError): void;
  /** Receives one record. Must return true if that record is the last of the stream. */
  record(record: RecordOf<C>): boolean;
  /** The connection has ended. `failure` is undefined if the client closed it. No other call follows. */
  closed(failure: SerfError | undefined): void;
}

export type StreamingCommand = "monitor" | "plugin-logs" | "query" | "run" | "stream";

/** A response body, and the error that came with it. `error` is empty if there was none. */
export interface ResponseWithError<C extends CommandName> {
  readonly error: string;
  /** The `Code` of the response's header. */
  readonly code?: string;
  readonly body: ResponseOf<C>;
}

/** Sends commands to an agent. */
export interface AgentLink {
  /** Resolves with the reason when the link has ended for good. Never rejects. */
  readonly ended: Promise<ConnectionEnd>;
  /** Rejects with AGENT_ERROR or CONNECTION_CLOSED. */
  call<C extends CommandName>(command: C, request: RequestOf<C>): Promise<ResponseOf<C>>;
  /** Like `call`, for a response that can have both an error and a body. Rejects for an error without a body. */
  callForReport<C extends CommandName>(command: C, request: RequestOf<C>): Promise<ResponseWithError<C>>;
  /** Starts a stream. Returns a function that asks the agent to stop it. */
  open<C extends StreamingCommand>(command: C, request: RequestOf<C>, receiver: StreamReceiver<C>): () => Promise<void>;
  /** Closes the connection. Pending calls reject with CONNECTION_CLOSED. Streams end without an error. */
  close(): void;
}

interface AnswerHeader {
  readonly Code: string;
  readonly Error: string;
}

/** A request that waits for its answer. After the answer, a streaming command keeps receiving records here. */
interface PendingRequest {
  readonly command: CommandName;
  answered: boolean;
  answer(header: AnswerHeader, body: unknown): void;
  record(body: unknown): void;
  /** The connection has ended. `failure` is undefined if the client closed it. */
  closed(failure: SerfError | undefined): void;
}

/** One RPC connection. It numbers requests and delivers each answer and record to its receiver. */
export class RpcConnection implements AgentLink {
  readonly ended: Promise<ConnectionEnd>;
  private readonly connection: ByteStream;
  private readonly reader = new FrameReader(frameBytesMax);
  private readonly pendingRequests = new Map<number, PendingRequest>();
  private lastSequence = 0;
  /** A received header whose body has not arrived yet. */
  private awaitedBody: { pendingRequest: PendingRequest; header: AnswerHeader } | undefined;
  private end: ConnectionEnd | undefined;
  private unreadable = false;
  private readonly endSignal = Promise.withResolvers<ConnectionEnd>();
  private watcher: (end: ConnectionEnd) => void = () => undefined;

  /** `connection` must be open. This object then owns it. */
  constructor(connection: ByteStream) {
    this.connection = connection;
    this.ended = this.endSignal.promise;
    connection.on("data", (chunk) => this.receive(chunk));
    connection.on("error", () => {}); // "close" follows
    connection.on("close", () => this.finish({ reason: "agent-gone", error: connectionClosed() }));
  }

  /** Whether the connection ended because the other side does not speak this protocol. */
  get wasUnreadable(): boolean {
    return this.unreadable;
  }

  /** Calls `watcher` when the connection ends, before any other receiver, or at once if the end is already past. */
  watch(watcher: (end: ConnectionEnd) => void): void {
    this.watcher = watcher;
    if (this.end !== undefined) watcher(this.end);
  }

  async call<C extends CommandName>(command: C, request: RequestOf<C>): Promise<ResponseOf<C>> {
    const { error, code, body } = await this.exchange(command, request);
    if (error !== "")
      throw new SerfError("AGENT_ERROR", error, { refusal: (code as RefusalCode) || refusalOfReleasedError(error) });
    return body;
  }

  async callForReport<C extends CommandName>(command: C, request: RequestOf<C>): Promise<ResponseWithError<C>> {
    const answer = await this.exchange(command, request);
    if (answer.body === undefined) throw new SerfError("AGENT_ERROR", answer.error);
    return answer;
  }

  open<C extends StreamingCommand>(
    command: C,
    request: RequestOf<C>,
    receiver: StreamReceiver<C>,
  ): () => Promise<void> {
    const sequence = this.send(command, request, {
      command,
      answered: false,
      answer: ({ Error: error }) => {
        if (error === "") return receiver.accepted(false);
        this.pendingRequests.delete(sequence);
        receiver.rejected(new SerfError("AGENT_ERROR", error));
      },
      // Records can arrive even after the agent has confirmed a stop. So the entry in `pendingRequests` outlives the
      // stop, and the receiver ignores the late records.
      record: (body) => {
        if (receiver.record(body as RecordOf<C>)) this.pendingRequests.delete(sequence);
      },
      closed: (failure) => receiver.closed(failure),
    });
    return async () => {
      if (this.end === undefined) await this.call("stop", { Stop: sequence });
    };
  }

  /** Reads nothing more from the agent until `resume`. */
  pause(): void {
    this.connection.pause?.();
  }

  resume(): void {
    this.connection.resume?.();
  }

  close(): void {
    this.finish({ reason: "closed" });
    this.connection.end(() => this.connection.destroy());
  }

  /** Closes the connection with an error, which pending calls reject with. */
  fail(reason: SerfError): void {
    this.finish({ reason: "error", error: reason });
    this.connection.destroy();
  }

  /** Sends a request and resolves with its answer. Rejects only if the connection ends. */
  private exchange<C extends CommandName>(command: C, request: RequestOf<C>): Promise<ResponseWithError<C>> {
    return new Promise((resolve, reject) => {
      const sequence = this.send(command, request, {
        command,
        answered: false,
        answer: ({ Code: code, Error: error }, body) => {
          this.pendingRequests.delete(sequence);
          resolve({ error, code, body: body as ResponseOf<C> });
        },
        record: () => {},
        closed: (failure) => reject(failure ?? connectionClosed()),
      });
    });
  }

  private send(command: CommandName, request: object | undefined, pendingRequest: PendingRequest): number {
    this.lastSequence += 1;
    const sequence = this.lastSequence;
    if (this.end !== undefined) {
      pendingRequest.closed(connectionClosed());
      return sequence;
    }
    this.pendingRequests.set(sequence, pendingRequest);
    const header = encodeFrame({ Command: command, Seq: sequence });
    this.connection.write(request === undefined ? header : Buffer.concat([header, encodeFrame(request as Body)]));
    return sequence;
  }

  private receive(chunk: Uint8Array): void {
    this.reader.push(chunk);
    while (this.end === undefined) {
      const frame = this.reader.next();
      if (frame === undefined) return;
      const message = isRejected(frame) ? frame : decodeFrame(frame);
      const problem = isRejected(message) ? message.detail : this.receiveMessage(message);
      if (problem === undefined) continue;
      this.unreadable = true;
      this.fail(new SerfError("CONNECTION_CLOSED", `Cannot read the agent's answer: ${problem}`));
    }
  }

  /** Returns the problem if the message is invalid. */
  private receiveMessage(message: unknown): string | undefined {
    const { awaitedBody } = this;
    if (awaitedBody !== undefined) {
      this.awaitedBody = undefined;
      return this.deliver(awaitedBody.pendingRequest, awaitedBody.header, message);
    }
    const header = responseHeader(message);
    if ("problem" in header) return header.problem;
    const { Error: error, Seq: sequence } = header.value;
    const pendingRequest = this.pendingRequests.get(Number(sequence));
    if (pendingRequest === undefined) return `unexpected sequence number ${sequence}`;
    if (error === rpcErrors.authRequired) {
      // End the connection: without authentication, the agent would reject every other call too.
      this.fail(new SerfError("AGENT_ERROR", error));
      return undefined;
    }
    const { command, answered } = pendingRequest;
    if (answered || responseHasBody(command, error)) this.awaitedBody = { pendingRequest, header: header.value };
    else pendingRequest.answer(header.value, undefined);
    pendingRequest.answered = true;
    return undefined;
  }

  private deliver(pendingRequest: PendingRequest, header: AnswerHeader, message: unknown): string | undefined {
    const { response, record } = commandDeclaration(pendingRequest.command);
    const schema = response ?? record;
    assert(schema !== undefined, "only a command with a response or records waits for a body");
    const body = schema(message);
    if ("problem" in body) return body.problem;
    if (response !== undefined) pendingRequest.answer(header, body.value);
    else pendingRequest.record(body.value);
    return undefined;
  }

  private finish(end: ConnectionEnd): void {
    if (this.end !== undefined) return;
    this.end = end;
    this.watcher(end);
    for (const pendingRequest of this.pendingRequests.values()) pendingRequest.closed(end.error);
    this.pendingRequests.clear();
    this.endSignal.resolve(end);
  }
}

/** Returns the error with HashiCorp Serf's text "client closed", whichever side has closed the connection. */
export function connectionClosed(): SerfError {
  return new SerfError("CONNECTION_CLOSED", "client closed");
}

/** @internal Repeats `call` once after CONNECTION_CLOSED. `call` itself must switch to a new connection. */
export function retryOnceIfClosed<T>(call: () => Promise<T>): Promise<T> {
  return call().catch((error: unknown) => {
    if (error instanceof SerfError && error.code === "CONNECTION_CLOSED") return call();
    throw error;
  });
}
