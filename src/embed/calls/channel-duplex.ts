import { Duplex } from "node:stream";
import { toBuffer } from "../../async/payload.ts";
import { concatBytes } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import type { Channel, ChannelFailure, ChannelHandler } from "../../memberlist/channels/channel.ts";
import type { CallDeps } from "./deps.ts";
import { failureOf, toError } from "./failures.ts";

/** The first byte of each message. A receipt says that the program has read all data and their end. */
const types = { data: 0, end: 1, receipt: 2 } as const;
/** With the type, this fills one frame. */
const dataBytesMax = 64 * 1024 - 1;
const highWaterMark = 256 * 1024;

/**
 * A channel as a stream of Node. Writing finishes with the peer's receipt. The acceptor holds its receipt back until
 * its handler is done or answers, so that an upload does not succeed before it was stored.
 */
export class ChannelDuplex extends Duplex {
  private readonly deps: CallDeps;
  private readonly channel: Channel;
  private readonly subject: string;
  private receipt: "held" | "due" | "sent";
  private afterDrain: (() => void) | undefined;
  private afterReceipt: (() => void) | undefined;
  private handlerError: unknown;
  private hasSentEnd = false;

  /** `subject` names the stream in errors. */
  constructor(deps: CallDeps, channel: Channel, role: "opener" | "acceptor", subject: string) {
    // With `autoDestroy`, a loop that reads a request to its end would destroy the stream before the answer.
    super({ allowHalfOpen: role === "acceptor", autoDestroy: false, highWaterMark });
    this.deps = deps;
    this.channel = channel;
    this.subject = subject;
    this.receipt = role === "opener" ? "due" : "held";
    this.on("end", () => this.settle());
    this.on("finish", () => this.settle());
    // The failure of another member must not end this process.
    this.on("error", (error) => {
      if (this.listenerCount("error") === 1)
        deps.logger.log("WARN", `serf: unhandled stream error: ${messageOf(error)}`);
      this.destroy(error);
    });
  }

  /** Listeners run outside the protocol's call, so that they can use any method of the node. */
  static handlerOf(stream: () => ChannelDuplex): ChannelHandler {
    const later = (action: () => void) => void Promise.resolve().then(action);
    return {
      received: (message) => later(() => stream().receive(message)),
      drained: () => later(() => stream().continueAfter("afterDrain")),
      closed: (failure) => later(() => stream().close(failure)),
    };
  }

  /** Runs the acceptor's handler. Never rejects. */
  async serve(handler: () => unknown): Promise<void> {
    let isPipedInto = false;
    this.once("pipe", () => {
      isPipedInto = true;
    });
    try {
      await Promise.resolve().then(handler);
      if (this.readableEnded && !isPipedInto) this.end();
      this.releaseReceipt();
    } catch (error) {
      this.handlerError = error;
      this.destroy(error instanceof Error ? error : new Error(messageOf(error)));
    }
  }

  override write(chunk: unknown, ...rest: unknown[]): boolean {
    return super.write(this.toKeep(chunk), ...(rest as []));
  }

  override end(chunk?: unknown, ...rest: unknown[]): this {
    return super.end(this.toKeep(chunk), ...(rest as []));
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    if (this.readableEnded) this.releaseReceipt();
    const bytes = chunks.length === 1 ? chunks[0]!.chunk : Buffer.concat(chunks.map(({ chunk }) => chunk));
    let hasRoom = true;
    for (let start = 0; start < bytes.length; start += dataBytesMax)
      hasRoom = this.channel.send(concatBytes(Uint8Array.of(types.data), bytes.subarray(start, start + dataBytesMax)));
    this.deps.used();
    if (hasRoom) done();
    else this.afterDrain = done;
  }

  override _final(done: () => void): void {
    this.afterReceipt = done;
    this.channel.send(Uint8Array.of(types.end));
    this.hasSentEnd = true;
    this.releaseReceipt();
  }

  override _read(): void {
    this.channel.resume();
    this.deps.used();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // A handler that throws in a loop over the stream destroys it first. Its own error follows, and is the better reason.
    const abort = () => this.channel.abort(messageOf(this.handlerError ?? error ?? "the stream was destroyed"));
    if (!this.isComplete) this.deps.timers.after(0, abort);
    this.deps.used();
    const failure = error ?? toError(this.subject, { code: "CALL_RESULT_UNKNOWN", reason: "the stream was destroyed" });
    this.continueAfter("afterDrain", failure);
    done(error);
  }

  private get isComplete(): boolean {
    return this.readableEnded && this.writableFinished;
  }

  /** Copies a chunk that has to wait, because the caller may change it. */
  private toKeep(chunk: unknown): unknown {
    const hasToWait = this.writableLength > 0 || this.writableCorked > 0;
    if (!hasToWait || !ArrayBuffer.isView(chunk)) return chunk;
    return Buffer.from(toBuffer(chunk as Uint8Array));
  }

  private receive(message: Uint8Array): void {
    if (this.destroyed) return;
    if (message[0] === types.receipt) this.continueAfter("afterReceipt");
    else if (message[0] === types.end) {
      this.push(null);
      // Node asks for no more data now, but the receipt may still come. A stream without data ends without a reader.
      this.channel.resume();
      this.read(0);
    } else if (message[0] !== types.data) this.close({ kind: "lost", detail: `a message of type ${message[0]}` });
    else if (!this.push(toBuffer(message.subarray(1)))) this.channel.pause();
  }

  private continueAfter(event: "afterDrain" | "afterReceipt", error?: Error): void {
    const done: ((error?: Error) => void) | undefined = this[event];
    this[event] = undefined;
    done?.(error);
  }

  private releaseReceipt(): void {
    if (this.receipt === "held") this.receipt = "due";
    this.settle();
  }

  private settle(): void {
    if (this.destroyed) return;
    if (this.receipt === "due" && this.readableEnded) {
      this.receipt = "sent";
      this.channel.send(Uint8Array.of(types.receipt));
    }
    if (this.receipt === "sent" && this.hasSentEnd) this.channel.end();
    if (this.isComplete) this.destroy();
    this.deps.used();
  }

  private close(failure: ChannelFailure | undefined): void {
    if (failure === undefined) return;
    const cause =
      failure.kind === "aborted" ? ({ code: "CALL_FAILED", reason: failure.detail } as const) : failureOf(failure);
    this.destroy(toError(this.subject, cause));
  }
}
