import type { Endpoint } from "../../base/address.ts";
import { concatBytes } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import type { Stream, StreamHandler, Timers } from "../../base/host.ts";
import type { Networks } from "../../base/networks.ts";
import { channelAckMark, FrameCodec, saltBytes } from "../../wire/channel-frames.ts";
import type { Ping } from "../../wire/messages.ts";
import type { Channel, ChannelHandler, ChannelPeer, ChannelService } from "./channel.ts";
import { ChannelEnd, type Refusal } from "./channel-end.ts";
import { Handshake, type HandshakeDeps } from "./handshake.ts";

/**
 * Channels may use this share of the incoming streams (448 of 1,024). Probes, joins and crash detection need the rest.
 */
const acceptedShare = 7 / 16;
const acceptedStreamsMax = 1_024;

const shutDownReason = "this node was shut down";

interface ChannelsDeps extends HandshakeDeps {
  readonly allowed: Networks;
}

/** Whether the opener's address is in the allowed networks, and whether its ping gave this node's name. */
interface OpenerFacts {
  readonly isAllowed: boolean;
  readonly isNamed: boolean;
}

/** The channels of one node, and the services that accept them. */
export class Channels {
  private readonly deps: ChannelsDeps;
  private readonly services = new Map<string, ChannelService>();
  private readonly ends = new Set<ChannelEnd>();
  /** The accepted channels, each with the name of the service that accepted it. */
  private readonly accepted = new Map<ChannelEnd, string>();
  private isStopped = false;

  constructor(deps: ChannelsDeps) {
    this.deps = deps;
  }

  /** Opens a channel to a service of a member, or of this node. `handler` is never called synchronously. */
  open(peer: ChannelPeer, service: string, handler: ChannelHandler): Channel {
    const { deps, ends } = this;
    const end: ChannelEnd = new ChannelEnd(deps, peer, { released: () => ends.delete(end) }, handler);
    ends.add(end);
    if (this.isStopped) deps.timers.after(0, () => end.fail(shutDownReason));
    else if (peer.name === deps.options.nodeName) this.connectToSelf(end, service);
    else new Handshake(deps, end, service);
    return end;
  }

  /** Offers a service until the returned function is called. Open channels outlive that call. Throws INVALID_OPTION. */
  serve(name: string, service: ChannelService): () => void {
    if (this.services.has(name)) throw new SerfError("INVALID_OPTION", `"${name}" is already served`);
    this.services.set(name, service);
    return () => {
      if (this.services.get(name) === service) this.services.delete(name);
    };
  }

  /** The number of further channels that a service can accept now. */
  roomOf(name: string): number {
    let room = this.services.get(name)?.channelsMax ?? 0;
    for (const service of this.accepted.values()) if (service === name) room -= 1;
    const streamsMax = Math.min(acceptedStreamsMax, this.deps.transport.acceptedStreamsMax ?? acceptedStreamsMax);
    return Math.min(room, Math.floor(streamsMax * acceptedShare) - this.accepted.size);
  }

  /**
   * If the ping asks for a channel, returns the ack's payload and the handler for the rest of the stream. An attacker
   * may have replayed the ping, so the caller must apply its limits to the stream until `settled` is called. `settled`
   * is called when a service accepts the channel, or the stream closes.
   * @internal
   */
  answer(stream: Stream, ping: Ping, settled: () => void): { payload: Uint8Array; handler: StreamHandler } | undefined {
    if (ping.call?.length !== saltBytes) return undefined;
    const isNamed = ping.node !== "";
    if (!isNamed && ![...this.services.values()].some(({ acceptsUnnamed }) => acceptsUnnamed)) return undefined;
    const { allowed, envelopes, random } = this.deps;
    const peer = { name: ping.sourceNode, address: ping.sourceAddress, port: ping.sourcePort };
    const salt = random.fill(new Uint8Array(saltBytes));
    const end = this.createAcceptor(peer, { isAllowed: allowed.allows(stream.remote.address), isNamed }, settled);
    end.own(stream);
    end.begin(new FrameCodec("acceptor", ping.call, salt, envelopes.opening().label));
    return { payload: concatBytes(Uint8Array.of(channelAckMark), salt), handler: end };
  }

  /**
   * Closes the channels with this member. Their handlers are called later, when the member list has been updated.
   * @internal
   */
  memberFailed(name: string): void {
    for (const end of this.ends) {
      if (end.peer.name === name) this.deps.timers.after(0, () => end.fail("the member was marked as failed"));
    }
  }

  /** Closes all channels at the shutdown of the node. */
  stop(): void {
    this.isStopped = true;
    for (const end of [...this.ends]) end.fail(shutDownReason);
  }

  private connectToSelf(opener: ChannelEnd, service: string): void {
    const { envelopes, random, timers } = this.deps;
    const { peer } = opener;
    const { label } = envelopes.opening();
    const salt = random.fill(new Uint8Array(saltBytes));
    const acceptor = this.createAcceptor(peer, { isAllowed: true, isNamed: true }, () => undefined);
    acceptor.isFromSelf = true;
    acceptor.own(loopbackTo(opener, peer, timers));
    opener.own(loopbackTo(acceptor, peer, timers));
    acceptor.begin(new FrameCodec("acceptor", salt, salt, label));
    opener.begin(new FrameCodec("opener", salt, salt, label), service);
  }

  private createAcceptor(peer: ChannelPeer, { isAllowed, isNamed }: OpenerFacts, settled: () => void): ChannelEnd {
    const admit = (name: string): ChannelHandler | Refusal => {
      const service = this.services.get(name);
      if (!isAllowed) return { refusal: "abort", reason: "this address is outside the member's allowed networks" };
      if (service === undefined || !(isNamed || service.acceptsUnnamed))
        return { refusal: "no-service", reason: "the member does not offer this service" };
      if (this.roomOf(name) <= 0) return { refusal: "busy", reason: "the member is at its limit of open streams" };
      const handler = service.accept(end);
      if (typeof handler === "string") return { refusal: "abort", reason: handler };
      this.accepted.set(end, name);
      settled();
      return handler;
    };
    const released = () => {
      this.ends.delete(end);
      this.accepted.delete(end);
      settled();
    };
    const end: ChannelEnd = new ChannelEnd(this.deps, peer, { admit, released });
    this.ends.add(end);
    return end;
  }
}

/** An in-memory stream for a channel from this node to itself. A node may be unable to reach its advertised address. */
function loopbackTo(other: ChannelEnd, remote: Endpoint, timers: Timers): Stream {
  const end = () => void timers.after(0, () => other.ended());
  const write = (bytes: Uint8Array) => void timers.after(0, () => other.received(bytes));
  return { remote, pendingBytes: 0, write, end, destroy: end, stayIdle: () => undefined };
}
