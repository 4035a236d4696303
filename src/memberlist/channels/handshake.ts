import type { Endpoint } from "../../base/address.ts";
import type { Host, Stream, StreamHandler, TransportFailure } from "../../base/host.ts";
import { isRejected, type Rejected } from "../../base/rejected.ts";
import { channelAckMark, FrameCodec, saltBytes } from "../../wire/channel-frames.ts";
import { encodeMessage } from "../../wire/codecs.ts";
import type { StreamMessage } from "../../wire/messages.ts";
import { sealStreamMessage } from "../../wire/stream-envelope.ts";
import { StreamReader } from "../sync/stream-reader.ts";
import type { ChannelEnd, ChannelEndDeps } from "./channel-end.ts";

export interface HandshakeDeps extends ChannelEndDeps, Pick<Host, "random" | "transport"> {
  advertised(): Endpoint;
}

/**
 * Opens the connection of an outgoing channel. A ping and its ack carry each side's random salt, from which the
 * channel's keys are derived. A member that does not support channels answers with an ordinary ack. All later bytes
 * go to the `ChannelEnd`.
 */
export class Handshake implements StreamHandler {
  private readonly deps: HandshakeDeps;
  private readonly end: ChannelEnd;
  private readonly service: string;
  private readonly salt: Uint8Array;
  private readonly stream: Stream;
  /** Reads the answer to the handshake's ping. Undefined once the answer has arrived. */
  private reader: StreamReader | undefined;

  constructor(deps: HandshakeDeps, end: ChannelEnd, service: string) {
    this.deps = deps;
    this.end = end;
    this.service = service;
    this.salt = deps.random.fill(new Uint8Array(saltBytes));
    const opening = { ...deps.envelopes.opening(), isAnswer: true };
    this.reader = new StreamReader(opening, deps.timers, (answer) => this.receiveAnswer(answer));
    const { address, port } = end.peer;
    this.stream = deps.transport.openStream({ address, port }, deps.options.streamTimeoutMs, this);
    end.own(this.stream);
  }

  opened(): void {
    const { advertised, envelopes, metrics, options } = this.deps;
    const { address: sourceAddress, port: sourcePort } = advertised();
    const source = { sourceAddress, sourcePort, sourceNode: options.nodeName };
    const ping = encodeMessage({ kind: "ping", sequence: 0, node: this.end.peer.name, ...source, call: this.salt });
    const bytes = sealStreamMessage(ping, envelopes.sealing());
    metrics.increment("memberlist.tcp.connect");
    metrics.increment("memberlist.tcp.sent", bytes.length);
    this.stream.write(bytes);
    this.end.opened();
  }

  received(bytes: Uint8Array): void {
    if (this.reader === undefined) this.end.received(bytes);
    else this.reader.push(bytes);
  }

  ended(): void {
    this.closed();
  }

  closed(failure?: TransportFailure): void {
    this.reader?.stop();
    this.end.closed(failure);
  }

  private receiveAnswer(answer: StreamMessage | Rejected): void {
    const { end } = this;
    this.reader = undefined;
    if (isRejected(answer)) end.fail(answer.detail);
    else if (answer.kind !== "ack") end.fail(answer.kind === "error" ? answer.error : `unexpected ${answer.kind}`);
    else if (answer.payload[0] !== channelAckMark || answer.payload.length !== 1 + saltBytes)
      end.fail("the member runs HashiCorp Serf", "unsupported");
    else {
      const { label } = this.deps.envelopes.opening();
      end.begin(new FrameCodec("opener", this.salt, answer.payload.subarray(1), label), this.service);
    }
  }
}
