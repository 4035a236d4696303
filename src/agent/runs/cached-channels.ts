/** Keeps the channel to each target open between renewals of a reservation, because reconnecting costs much more. */

import type { Channel, ChannelHandler, ChannelPeer } from "../../memberlist/channels/channel.ts";
import { runReservationMs } from "../../rpc/runs.ts";
import type { Serf } from "../../serf/serf.ts";
import { runMessageBytesMax } from "./run-messages.ts";

interface RunChannel {
  readonly channel: Channel;
  handler: ChannelHandler;
}

export class CachedChannels {
  readonly serf: Serf;
  readonly service: string;
  /** For each member's name, a function that removes its idle channel from this cache and returns it. */
  private readonly idle = new Map<string, () => RunChannel>();

  constructor(serf: Serf, service: string) {
    this.serf = serf;
    this.service = service;
  }

  /**
   * Opens a channel, or with `mayReuse` takes a cached one. A cached channel may have broken unnoticed, and would lose
   * the request. So set `mayReuse` only for a request that is repeated anyway, such as a renewal.
   */
  open(peer: ChannelPeer, mayReuse: boolean, handler: ChannelHandler): RunChannel {
    const cached = mayReuse ? this.idle.get(peer.name)?.() : undefined;
    if (cached !== undefined) return Object.assign(cached, { handler });
    const channel = this.serf.memberlist.channels.open(peer, this.service, {
      messageBytesMax: runMessageBytesMax,
      received: (message) => runChannel.handler.received(message),
      ended: () => runChannel.handler.ended?.(),
      closed: (failure) => runChannel.handler.closed(failure),
    });
    const runChannel = { channel, handler };
    return runChannel;
  }

  keepIdle(runChannel: RunChannel): void {
    const { channel } = runChannel;
    const { name } = channel.peer;
    const take = (): RunChannel => {
      clearTimeout(timer);
      if (this.idle.get(name) === take) this.idle.delete(name);
      return runChannel;
    };
    const end = (): void => take().channel.end();
    const timer = setTimeout(end, runReservationMs / 2).unref();
    this.idle.get(name)?.().channel.end();
    this.idle.set(name, take);
    runChannel.handler = { received: end, ended: end, closed: take };
  }
}
