import type { Socket } from "node:net";
import type { Endpoint } from "../../base/address.ts";
import { viewBytes } from "../../base/bytes.ts";
import type { Stream, StreamHandler, TransportFailure } from "../../base/host.ts";
import { toTransportFailure } from "./transport-failure.ts";

/**
 * The time without data after which the system checks the connection. Gateways drop connections that are idle for some
 * minutes.
 */
const keepAliveMs = 60_000;

/**
 * A TCP connection. `openStreams` contains the open streams of the same transport. The stream adds itself to that set,
 * and removes itself when it closes.
 */
export class SocketStream implements Stream {
  readonly remote: Endpoint;
  private readonly socket: Socket;
  private readonly openStreams: Set<SocketStream>;
  private handler: StreamHandler | undefined;
  private connectTimeout: NodeJS.Timeout | undefined;
  private failure: TransportFailure | undefined;
  private isClosed = false;

  constructor(socket: Socket, remote: Endpoint, openStreams: Set<SocketStream>) {
    this.socket = socket;
    this.remote = remote;
    this.openStreams = openStreams;
    openStreams.add(this);
    socket.on("error", (error) => {
      this.failure ??= toTransportFailure(error);
    });
    socket.on("close", () => {
      const { handler } = this;
      this.detach();
      handler?.closed(this.failure);
    });
  }

  /** Starts delivery to `handler`. Has no effect after `destroy`. */
  handle(handler: StreamHandler): void {
    if (this.isClosed) return;
    this.handler = handler;
    this.socket.on("data", (bytes: Buffer) => this.handler?.received(viewBytes(bytes, 0, bytes.length)));
    this.socket.on("end", () => this.handler?.ended());
  }

  /**
   * Waits for an outgoing connection. Calls `opened` when it is established, unless `refuse` then returns a reason.
   * Closes the stream if it is not connected within `timeoutMs`.
   */
  awaitConnection(timeoutMs: number, detail: string, refuse: () => string | undefined): void {
    this.connectTimeout = setTimeout(() => this.fail({ kind: "timeout", detail }), Math.ceil(timeoutMs));
    this.socket.on("connect", () => {
      clearTimeout(this.connectTimeout);
      const reason = refuse();
      if (reason === undefined) this.handler?.opened();
      else this.fail({ kind: "unreachable", detail: reason });
    });
  }

  get pendingBytes(): number {
    return this.isClosed ? 0 : this.socket.writableLength;
  }

  write(bytes: Uint8Array): void {
    if (this.socket.writable && bytes.length > 0) this.socket.write(bytes);
  }

  writeParts(parts: readonly Uint8Array[]): void {
    this.socket.cork();
    for (const part of parts) this.write(part);
    this.socket.uncork();
  }

  end(): void {
    if (this.socket.writable) this.socket.end();
  }

  stayIdle(): void {
    this.socket.unref();
    this.socket.setKeepAlive(true, keepAliveMs);
  }

  destroy(): void {
    this.detach();
    this.socket.destroy();
  }

  private fail(failure: TransportFailure): void {
    this.failure = failure;
    this.socket.destroy();
  }

  private detach(): void {
    this.isClosed = true;
    this.handler = undefined;
    this.openStreams.delete(this);
    clearTimeout(this.connectTimeout);
  }
}
