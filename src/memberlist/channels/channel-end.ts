import type { Endpoint } from "../../base/address.ts";
import { concatBytes, emptyBytes, utf8Decode, utf8Encode, viewBytes } from "../../base/bytes.ts";
import type { Host, Stream, StreamHandler, Timer, TransportFailure } from "../../base/host.ts";
import { isRejected, type Rejected, rejected } from "../../base/rejected.ts";
import { type Frame, type FrameCodec, type FrameKind, frameBodyBytesMax } from "../../wire/channel-frames.ts";
import type { EnvelopePolicy } from "../envelope-policy.ts";
import type { MemberlistOptions } from "../options.ts";
import type { RejectionLog } from "../rejection-log.ts";
import type { Channel, ChannelFailure, ChannelHandler, ChannelPeer } from "./channel.ts";

/** The flow-control window. A sender waits once this many bytes are sent but not yet consumed by the peer's handler. */
const windowBytes = 512 * 1024;
/** A frame counts against the window with its body's size plus these bytes, so that empty messages are limited too. */
const frameCostBytes = 128;
const heartbeatMs = 5_000;
const silentHeartbeatsMax = 6;
const reasonLengthMax = 1_024;

export interface ChannelEndDeps extends Pick<Host, "metrics" | "timers"> {
  readonly options: MemberlistOptions;
  readonly envelopes: EnvelopePolicy;
  readonly rejections: RejectionLog;
}

/** The answer that a node sends when it declines to accept a channel. */
export interface Refusal {
  readonly refusal: "no-service" | "busy" | "abort";
  readonly reason: string;
}

export interface ChannelOwner {
  /** Defined only at the accepting end. Accepts or refuses the service that the opener's first frame names. */
  admit?(service: string): ChannelHandler | Refusal;
  /** The connection is closed. Called once. */
  released(): void;
}

/**
 * One end of a channel, from its first frame on. Back-pressure works by credit, as in SSH, so this end never stops
 * reading the connection. Even while paused, it notices an abort or a silent peer. It also decrypts each frame on
 * arrival, before a key rotation can remove the frame's key.
 */
export class ChannelEnd implements Channel, StreamHandler {
  readonly peer: ChannelPeer;
  pendingBytes = 0;
  /** @internal */
  isFromSelf = false;
  private readonly deps: ChannelEndDeps;
  private readonly owner: ChannelOwner;
  private handler: ChannelHandler | undefined;
  private stream: Stream | undefined;
  private codec: FrameCodec | undefined;
  /** In the state "closing", the handler is done with the channel, and this end waits for the peer to close too. */
  private state: "opening" | "open" | "closing" | "closed" = "opening";
  private timer: Timer | undefined;
  private silentHeartbeats = 0;

  private outbox: Omit<Frame, "credit">[] = [];
  /** The sent bytes that the peer has not yet reported as consumed ("credited"). They count against the window. */
  private sentBytes = 0;
  private hasEnded = false;

  private inbox: Frame[] = [];
  /** The beginning of a message that is longer than a frame. */
  private parts: Uint8Array[] = [];
  /**
   * `receivedBytes` counts the received bytes for which this end has not sent credit yet. `consumedBytes` counts how
   * many of these the handler has consumed. The next outgoing frame carries `consumedBytes` as its credit.
   */
  private receivedBytes = 0;
  private consumedBytes = 0;
  private isPaused = false;
  private hasPeerEnded = false;

  constructor(deps: ChannelEndDeps, peer: ChannelPeer, owner: ChannelOwner, handler?: ChannelHandler) {
    this.deps = deps;
    this.peer = peer;
    this.owner = owner;
    this.handler = handler;
  }

  /** @internal */
  get remote(): Endpoint | undefined {
    return this.stream?.remote;
  }

  /** Takes ownership of `stream`: this end closes it when the channel is over. */
  own(stream: Stream): void {
    this.stream = stream;
  }

  /** Switches from the handshake to frames. The opening end passes `service`, which is sent as the first frame. */
  begin(codec: FrameCodec, service?: string): void {
    this.codec = codec;
    if (service !== undefined) this.write("open", utf8Encode(service));
  }

  send(message: Uint8Array): boolean {
    if (this.hasEnded || this.isOver) return false;
    let rest = message;
    for (; rest.length > frameBodyBytesMax; rest = viewBytes(rest, frameBodyBytesMax, rest.length))
      this.outbox.push({ kind: "part", body: viewBytes(rest, 0, frameBodyBytesMax) });
    this.outbox.push({ kind: "message", body: rest });
    this.pendingBytes += message.length;
    return this.flush();
  }

  end(): void {
    if (this.hasEnded || this.isOver) return;
    this.hasEnded = true;
    this.outbox.push({ kind: "end", body: emptyBytes });
    this.flush();
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    if (this.isPaused && this.inbox.length > 0) this.deps.timers.after(0, () => this.deliver());
    this.isPaused = false;
  }

  stayIdle(): void {
    this.stream?.stayIdle();
  }

  abort(reason = ""): void {
    this.handler = undefined;
    if (this.codec === undefined) this.release();
    else this.refuse({ refusal: "abort", reason });
  }

  /** Closes the connection now, and reports the failure to the handler. */
  fail(detail: string, kind: ChannelFailure["kind"] = this.state === "opening" ? "unreachable" : "lost"): void {
    this.release();
    while (this.handler !== undefined && this.inbox.length > 0) this.deliverFrame(this.inbox.shift()!);
    this.reportClosed({ kind, detail });
  }

  opened(): void {
    this.setTimer(this.deps.options.streamTimeoutMs, () => this.fail("i/o timeout"));
  }

  received(bytes: Uint8Array): void {
    const { codec } = this;
    if (codec === undefined || this.isOver) return;
    codec.push(bytes);
    while (!this.isOver) {
      const frame = codec.next(this.deps.envelopes.opening());
      if (frame === undefined) return;
      if (isRejected(frame)) this.reject(frame);
      else if (this.state === "opening") this.receiveFirst(frame);
      else this.receive(frame);
    }
  }

  ended(): void {
    this.closed();
  }

  closed(failure?: TransportFailure): void {
    this.fail(failure?.detail ?? "the member closed the connection");
  }

  private get isOver(): boolean {
    return this.state === "closing" || this.state === "closed";
  }

  private receiveFirst({ kind, body }: Frame): void {
    if (this.owner.admit !== undefined && kind === "open") this.answer(this.owner.admit(utf8Decode(body)));
    else if (this.owner.admit === undefined && kind === "accept") this.open(() => this.handler?.opened?.());
    else if (kind === "no-service" || kind === "busy") this.fail(utf8Decode(body), kind);
    else if (kind === "abort") this.fail(utf8Decode(body), "refused");
    else this.reject(rejected("malformed", `a channel cannot begin with "${kind}"`));
  }

  private answer(verdict: ChannelHandler | Refusal): void {
    if ("refusal" in verdict) this.refuse(verdict);
    else if (!this.isOver) {
      this.handler = verdict;
      this.open(() => this.write("accept"));
    }
  }

  private open(announce: () => void): void {
    this.state = "open";
    this.setTimer(heartbeatMs, () => this.sendHeartbeat());
    const hasWaited = this.outbox.length > 0;
    announce();
    if (hasWaited && this.flush()) this.handler?.drained?.();
  }

  private receive(frame: Frame): void {
    const problem = this.findProtocolViolation(frame);
    if (problem !== undefined) this.reject(rejected("malformed", problem));
    else if (frame.kind === "abort") this.fail(utf8Decode(frame.body), "aborted");
    else {
      this.silentHeartbeats = 0;
      this.sentBytes -= frame.credit;
      if (frame.kind !== "credit") {
        this.receivedBytes += frame.body.length + frameCostBytes;
        this.hasPeerEnded = frame.kind === "end";
        this.inbox.push(frame);
      }
      if (this.outbox.length > 0 && this.flush()) this.handler?.drained?.();
      this.deliver();
    }
  }

  private findProtocolViolation({ kind, credit, body }: Frame): string | undefined {
    if (credit > this.sentBytes || this.stream!.pendingBytes > 4 * windowBytes) return "credit for unsent bytes";
    if (kind === "credit" || kind === "abort") return undefined;
    const isData = kind === "message" || kind === "end" || (kind === "part" && body.length === frameBodyBytesMax);
    if (!isData || this.hasPeerEnded) return `an unexpected frame "${kind}"`;
    return this.receivedBytes >= windowBytes ? "a frame beyond the window" : undefined;
  }

  private deliver(): void {
    while (this.state === "open" && !this.isPaused && this.inbox.length > 0) this.deliverFrame(this.inbox.shift()!);
    if (this.state !== "open") return;
    const hasTakenAll = this.hasPeerEnded && this.inbox.length === 0;
    // Send credit when the handler has consumed a quarter of the window. After the peer's "end" frame, send the last
    // credit at once, so that the peer learns that the handler has consumed everything.
    if (this.consumedBytes > (hasTakenAll ? 0 : windowBytes / 4)) this.write("credit");
    if (hasTakenAll && this.hasEnded && this.sentBytes === 0) {
      this.awaitPeerClose();
      this.reportClosed();
    }
  }

  private deliverFrame({ kind, body }: Frame): void {
    const { handler, parts } = this;
    const bytesMax = handler?.messageBytesMax ?? frameBodyBytesMax;
    this.consumedBytes += body.length + frameCostBytes;
    if (parts.length * frameBodyBytesMax + body.length > bytesMax)
      this.reject(rejected("too-large", `a message exceeds the limit of ${bytesMax} bytes`));
    else if (kind === "part") parts.push(body);
    else if (kind === "message") handler?.received(parts.length === 0 ? body : concatBytes(...parts.splice(0), body));
    else if (parts.length > 0) this.reject(rejected("truncated", "the channel ends within a message"));
    else handler?.ended?.();
  }

  /** Sends as much as the window allows. Returns true if the outbox is then empty. */
  private flush(): boolean {
    let count = 0;
    while (this.state === "open" && count < this.outbox.length && this.sentBytes < windowBytes) {
      const { kind, body } = this.outbox[count++]!;
      this.pendingBytes -= body.length;
      this.sentBytes += body.length + frameCostBytes;
      this.write(kind, body);
    }
    this.outbox.splice(0, count);
    return this.outbox.length === 0;
  }

  private write(kind: FrameKind, body = emptyBytes): void {
    const { envelopes, metrics } = this.deps;
    const parts = this.codec!.seal({ kind, credit: this.consumedBytes, body }, envelopes.sealing().keys[0]);
    this.receivedBytes -= this.consumedBytes;
    this.consumedBytes = 0;
    metrics.increment(
      "memberlist.tcp.sent",
      parts.reduce((sum, { length }) => sum + length, 0),
    );
    if (this.stream!.writeParts !== undefined) this.stream!.writeParts(parts);
    else this.stream!.write(concatBytes(...parts));
  }

  /**
   * Sends a heartbeat, or fails the channel if the peer has been silent for too long. Silence is counted in heartbeats,
   * not by the clock, so that a pause of this process is not blamed on the peer.
   */
  private sendHeartbeat(): void {
    if (++this.silentHeartbeats > silentHeartbeatsMax) {
      this.fail(`the member was silent for ${(silentHeartbeatsMax * heartbeatMs) / 1_000}s`);
      return;
    }
    this.write("credit");
    this.setTimer(heartbeatMs, () => this.sendHeartbeat());
  }

  private reject(problem: Rejected): void {
    const kind = this.state === "opening" ? "unreachable" : "lost";
    this.deps.rejections.recordStream(this.stream!.remote, problem);
    this.refuse({ refusal: "abort", reason: problem.detail });
    this.reportClosed({ kind, detail: problem.detail });
  }

  private refuse({ refusal, reason }: Refusal): void {
    if (this.isOver) return;
    this.write(refusal, utf8Encode(reason.slice(0, reasonLengthMax)));
    this.awaitPeerClose();
  }

  private reportClosed(failure?: ChannelFailure): void {
    const { handler } = this;
    this.handler = undefined;
    this.inbox = [];
    this.parts = [];
    this.outbox = [];
    this.pendingBytes = 0;
    handler?.closed(failure);
  }

  /** Waits until the peer closes too. Closing a socket with unread bytes could discard the last frames. */
  private awaitPeerClose(): void {
    this.state = "closing";
    this.stream!.end();
    this.setTimer(this.deps.options.streamTimeoutMs, () => this.closed());
  }

  private release(): void {
    if (this.state === "closed") return;
    this.state = "closed";
    this.timer?.cancel();
    this.stream?.destroy();
    this.owner.released();
  }

  private setTimer(delayMs: number, fire: () => void): void {
    this.timer?.cancel();
    this.timer = this.deps.timers.after(delayMs, fire);
  }
}
