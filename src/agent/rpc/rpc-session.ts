import { Buffer } from "node:buffer";
import type { Duplex } from "node:stream";
import { assert, type RefusalCode } from "../../base/errors.ts";
import type { Logger, Metrics } from "../../base/host.ts";
import { isRejected } from "../../base/rejected.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import {
  type Body,
  type CommandName,
  commandDeclaration,
  isCommandName,
  requestHeader,
  rpcErrors,
} from "../../rpc/commands.ts";
import { decodeFrame, encodeFrame, FrameReader, uint64 } from "../../rpc/framing.ts";
import { PendingQueries } from "./pending-queries.ts";
import { commandHandlers, type Handler, type RpcClient, type Sequence } from "./rpc-handlers.ts";
import type { MemberListEncoder } from "./rpc-records.ts";
import { RunPayload } from "./run-stream.ts";
import type { ServedAgent } from "./served-agent.ts";
import type { ClientStream, RecordSink } from "./streams.ts";

export interface SessionOptions {
  readonly agent: ServedAgent;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The cache of the encoded member list, which all sessions of a server share. */
  readonly memberList: MemberListEncoder;
  /** Checks a client's key. Undefined if no key is needed. */
  readonly isAuthKey: ((key: string) => boolean) | undefined;
  /**
   * Resolves to why the client is not the agent's owner, or to undefined if it is. Called at most once, and only for a
   * request that needs the owner.
   */
  whyNotOwner(): Promise<string | undefined>;
  readonly frameBytesMaxBeforeAuth: number;
  readonly frameBytesMax: number;
  /** True if the server cannot take this client. The first request then gets an error, and the connection is closed. */
  readonly refused: boolean;
  /** Called with the number of bytes by which the buffer for incomplete requests has grown. */
  grew(bytes: number): void;
  /** Called once, after the handshake and, if a key is set, the authentication. */
  trusted(): void;
}

interface PendingRequest {
  readonly command: CommandName;
  readonly sequence: Sequence;
}

/** A session that buffers more than this is closed when memory is short. Usual requests are far smaller. */
const costlyBytes = 64 * 1024;
/** How long a client can take to read its last answers before the connection is destroyed. */
const lingerMs = 1_000;

/** One client connection. Its requests are answered one at a time, in order. */
export class RpcSession implements RpcClient {
  readonly agent: ServedAgent;
  readonly logger: Logger;
  readonly name: string;
  version = 0;
  authenticated: boolean;
  readonly memberList: MemberListEncoder;
  readonly streams = new Map<Sequence, ClientStream>();
  readonly queries = new PendingQueries();
  readonly runPayload = new RunPayload();
  monitor: RpcClient["monitor"];

  private readonly options: SessionOptions;
  private readonly connection: Duplex;
  private readonly reader: FrameReader;
  /** A request whose header has arrived, but not its body. */
  private pending: PendingRequest | undefined;
  private answering = false;
  /** These warnings are logged once per connection, so that a client cannot fill the log. */
  private warnedOfAuth = false;
  private warnedOfRefusal = false;
  private ownerCheck: Promise<string | undefined> | undefined;
  private closing = false;

  constructor(connection: Duplex, remoteAddress: string, options: SessionOptions) {
    this.connection = connection;
    this.options = options;
    this.agent = options.agent;
    this.logger = options.logger;
    this.memberList = options.memberList;
    this.name = `ipc.client: ${remoteAddress}`;
    this.authenticated = options.isAuthKey === undefined;
    this.reader = new FrameReader(options.frameBytesMaxBeforeAuth);
  }

  /** Serves the client until either side closes the connection. */
  async run(): Promise<void> {
    this.connection.on("drain", () => this.flushStreams());
    try {
      // Reads nothing while a request is being answered, so a client cannot fill the memory with requests. When the
      // client has closed its side, the connection stays open for the remaining answers.
      for await (const chunk of this.connection.iterator({ destroyOnReturn: false })) {
        // After the last answer, further data is read and discarded. Closing a socket with unread data would reset the
        // connection, and the client could lose the answer.
        if (this.closing) continue;
        const heldBefore = this.reader.heldBytes;
        this.reader.push(chunk);
        if (this.reader.heldBytes > heldBefore) this.options.grew(this.reader.heldBytes - heldBefore);
        await this.receiveFrames();
        if (this.closing) this.closeConnection();
      }
    } catch (error) {
      // A broken connection is not an error. Anything else is a bug.
      if (!this.connection.destroyed) throw error;
    } finally {
      this.closeConnection();
    }
  }

  /** Ends the session after the current request is answered. */
  close(): void {
    this.closing = true;
    if (!this.answering) this.closeConnection();
  }

  /** Whether the session uses more memory than an idle one, because of an incomplete request or unread answers. */
  get isCostly(): boolean {
    return this.connection.writableNeedDrain || this.reader.heldBytes > costlyBytes;
  }

  isAuthKey(key: string): boolean {
    return this.options.isAuthKey?.(key) ?? key === "";
  }

  whyNotOwner(): Promise<string | undefined> {
    this.ownerCheck ??= this.options.whyNotOwner();
    return this.ownerCheck;
  }

  refused(message: string): void {
    if (!this.warnedOfRefusal)
      this.logger.log("WARN", `agent.ipc: Refused ${this.name}: ${escapeUnprintable(message)}`);
    this.warnedOfRefusal = true;
  }

  sinkFor(sequence: Sequence): RecordSink {
    const { connection } = this;
    // All records of the stream have the same header.
    const header = encodeHeader(sequence, "");
    return {
      get blocked() {
        return connection.writableNeedDrain;
      },
      sendRecord: (body) => this.write(header, body),
    };
  }

  private async receiveFrames(): Promise<void> {
    while (!this.closing) {
      const frame = this.reader.next();
      if (frame === undefined) return;
      const message = isRejected(frame) ? frame : decodeFrame(frame);
      if (isRejected(message)) return this.closeWithError(`failed to decode request header: ${message.detail}`);
      if (this.pending === undefined) await this.receiveHeader(message);
      else await this.receiveBody(this.pending, message);
      // Sends no further answers until the client has read the previous ones.
      if (this.connection.writableNeedDrain) await this.waitForDrain();
    }
  }

  private async receiveHeader(message: unknown): Promise<void> {
    const header = requestHeader(message);
    if ("problem" in header) return this.closeWithError(`failed to decode request header: ${header.problem}`);
    const { Command: command, Seq: sequence } = header.value;
    if (this.options.refused) {
      this.send(sequence, rpcErrors.tooManyClients);
      this.closing = true;
      return;
    }
    if (this.version === 0 && command !== "handshake") {
      this.send(sequence, rpcErrors.handshakeRequired);
      return this.closeWithError(`Failed to evaluate request: ${rpcErrors.handshakeRequired}`);
    }
    this.options.metrics.increment("agent.ipc.command");
    if (!isCommandName(command)) {
      this.send(sequence, this.authenticated ? rpcErrors.unsupportedCommand : rpcErrors.authRequired);
      return this.closeWithError(
        `Failed to evaluate request: command '${escapeUnprintable(command.slice(0, 64))}' not recognized`,
      );
    }
    this.pending = { command, sequence };
    if (commandDeclaration(command).request === undefined) await this.evaluate(this.pending, undefined);
  }

  private async receiveBody(request: PendingRequest, message: unknown): Promise<void> {
    const schema = commandDeclaration(request.command).request;
    assert(schema !== undefined, "only a command with a request waits for a body");
    const body = schema(message);
    if ("problem" in body) return this.closeWithError(`Failed to evaluate request: decode failed: ${body.problem}`);
    await this.evaluate(request, body.value);
  }

  private async evaluate({ command, sequence }: PendingRequest, request: unknown): Promise<void> {
    this.pending = undefined;
    if (!this.authenticated && command !== "auth" && command !== "handshake") {
      if (!this.warnedOfAuth) this.logger.log("WARN", "agent.ipc: Client sending commands before auth");
      this.warnedOfAuth = true;
      this.send(sequence, rpcErrors.authRequired);
      return;
    }
    this.answering = true;
    // The cast is safe: each handler has its own request type, and the command's schema has checked this request.
    const handler = commandHandlers[command] as Handler<unknown>;
    const answer = await handler(this, request, sequence);
    this.write(encodeHeader(sequence, answer.error, answer.refusal), answer.body);
    answer.afterwards?.();
    this.answering = false;
    if (command === "handshake" || command === "auth") this.trustIfAuthenticated();
  }

  private trustIfAuthenticated(): void {
    if (this.version === 0 || !this.authenticated) return;
    this.reader.frameBytesMax = this.options.frameBytesMax;
    this.options.trusted();
  }

  private send(sequence: Sequence, error: string): void {
    this.write(encodeHeader(sequence, error));
  }

  private write(header: Uint8Array, body?: Body | Uint8Array): void {
    if (body === undefined) {
      this.connection.write(header);
      return;
    }
    const encoded = body instanceof Uint8Array ? body : encodeFrame(body);
    // Uses Buffer's pool, because a separate allocation costs more than a short record.
    const whole = Buffer.allocUnsafe(header.length + encoded.length);
    whole.set(header, 0);
    whole.set(encoded, header.length);
    this.connection.write(whole);
  }

  private flushStreams(): void {
    for (const stream of this.streams.values()) stream.flush();
    this.monitor?.stream.flush();
  }

  /** Resolves when the client has read most of the sent data, or has disconnected. */
  private waitForDrain(): Promise<void> {
    const { connection } = this;
    return new Promise((resolve) => {
      const done = (): void => {
        connection.off("drain", done).off("close", done);
        resolve();
      };
      connection.on("drain", done).on("close", done);
    });
  }

  private closeWithError(reason: string): void {
    this.logger.log("ERR", `agent.ipc: ${reason}`);
    this.closing = true;
  }

  private closeConnection(): void {
    for (const stream of this.streams.values()) stream.stop();
    this.streams.clear();
    this.agent.runs?.release(this);
    this.queries.clear();
    this.monitor?.stream.stop();
    this.monitor = undefined;
    if (this.connection.destroyed || this.connection.writableEnded) return;
    this.connection.end();
    const timer = setTimeout(() => this.connection.destroy(), lingerMs);
    this.connection.once("close", () => clearTimeout(timer));
  }
}

function encodeHeader(sequence: Sequence, error: string, refusal?: RefusalCode): Uint8Array {
  return encodeFrame({ ...(refusal && { Code: refusal }), Error: error, Seq: uint64(sequence) });
}
