/** Channels are ordered, two-way message streams between two members on the gossip port, encrypted if a key is set. */

import type { Endpoint } from "../../base/address.ts";

/** The other end of a channel. You can pass a `Member` as a `ChannelPeer`. */
export interface ChannelPeer extends Endpoint {
  readonly name: string;
}

/** One end of a channel. No method calls the handler synchronously, and none has an effect after the channel closed. */
export interface Channel {
  /** For an accepted channel: the name and the advertised address that the opener claims. */
  readonly peer: ChannelPeer;
  /** @internal The other end of the connection. Behind NAT, its address differs from `peer.address`. */
  readonly remote?: Endpoint | undefined;
  /** @internal For an accepted channel: whether this node itself has opened it. */
  readonly isFromSelf?: boolean;
  /**
   * Sends one message. Messages are queued until the channel is open and the peer can take more data. Returns false if
   * this message was queued. In that case, do not change its bytes, and wait for `drained` before you send again.
   */
  send(message: Uint8Array): boolean;
  /** The total size of the messages that are queued and not sent yet. */
  readonly pendingBytes: number;
  /** Ends the sending direction once all queued messages are sent. The peer can still send. */
  end(): void;
  /** Holds back the handler's `received` and `ended` calls until `resume`. Back-pressure soon stops the peer. */
  pause(): void;
  /** Ends a pause. */
  resume(): void;
  /** From now on, the channel does not keep the process running. */
  stayIdle(): void;
  /** Closes now, and discards waiting messages. The handler is not called again. The peer gets "aborted" and `reason`. */
  abort(reason?: string): void;
}

/** Receives the events of one channel. */
export interface ChannelHandler {
  /** The size limit of a received message. A larger one breaks the channel. The default is 64 KiB. */
  readonly messageBytesMax?: number;
  /** Called at the opening end when the peer's service has accepted the channel. Until then, messages are queued. */
  opened?(): void;
  /** A message has arrived. The handler may keep its bytes. */
  received(message: Uint8Array): void;
  /** The peer has ended its direction, and all its messages were received. */
  ended?(): void;
  /** All queued messages have been sent, so the handler can call `send` again. */
  drained?(): void;
  /**
   * The handler's last call. Without `failure`, both sides have ended, and both handlers have received all messages.
   * On a failure, the handler first gets the messages that have arrived, even if the channel is paused.
   */
  closed(failure?: ChannelFailure): void;
}

/** Why a channel closed early. */
export interface ChannelFailure {
  /**
   * With these kinds, the peer has received no message:
   * - `unreachable`: no connection or no valid answer, or this node shut down.
   * - `unsupported`: the peer has no channels, like HashiCorp Serf.
   * - `no-service`: the peer does not offer the service.
   * - `busy`: the peer is at its limit of channels.
   * - `refused`: the service gave a reason, which is `detail`.
   *
   * With these kinds, the peer may have received messages:
   * - `aborted`: the peer gave a reason, which is `detail`.
   * - `lost`: the connection broke or fell silent, the member failed, or this node shut down.
   */
  readonly kind: "unreachable" | "unsupported" | "no-service" | "busy" | "refused" | "aborted" | "lost";
  /** A human-readable description. The peer may have written it, so escape it for terminals. */
  readonly detail: string;
}

/** Accepts the channels that members open under one name. */
export interface ChannelService {
  /** The most channels that this service has open at the same time. Further openers get "busy". */
  readonly channelsMax: number;
  /** @internal If true, the service also accepts channels from openers that do not give this node's name. */
  readonly acceptsUnnamed?: boolean;
  /** Returns the handler for a new channel, or the reason to refuse it. This method can already use `channel`. */
  accept(channel: Channel): ChannelHandler | string;
}
