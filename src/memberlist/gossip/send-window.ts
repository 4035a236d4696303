import type { Deps } from "../deps.ts";
import { encodePing } from "../probe/pings.ts";

/** Fewer packets than fill the sockets. A slow link has sent as many before its acks arrive, so it gets no more. */
const windowPackets = 24;
const pingsMax = 6;

/**
 * Decides whether a direct packet must wait for this node's link. One slow destination fills the sockets as a slow link
 * does. So while they are full, it pings members on other machines. If half of them answer, more packets may follow.
 */
export class SendWindow {
  private readonly deps: Deps;
  private sent = 0;
  /** Until `sent` reaches this number, full sockets hold back no packet. */
  private allowed = 0;
  private pings: readonly number[] = [];
  private nextPingsMs = Number.NEGATIVE_INFINITY;

  constructor(deps: Deps) {
    this.deps = deps;
  }

  countPacket(): void {
    this.sent += 1;
  }

  /** Also sends the pings that can end the wait. */
  mustWait(): boolean {
    const { clock, transport } = this.deps;
    if (!transport.isCongested || this.sent < this.allowed) return false;
    if (clock.monotonicMs() >= this.nextPingsMs) this.sendPings();
    return true;
  }

  private sendPings(): void {
    const { acks, advertised, clock, options, packets, peers, transport } = this.deps;
    for (const sequence of this.pings) acks.forget(sequence);
    const isRemote = (address: string) => address !== advertised().address && !transport.isOwnContainer?.(address);
    const members = peers.byAddress(pingsMax, isRemote);
    const allowed = this.sent + windowPackets;
    let missing = Math.ceil(members.length / 2);
    const ack = (): void => {
      if (--missing > 0) return;
      this.allowed = allowed;
      this.nextPingsMs = Number.NEGATIVE_INFINITY;
    };
    this.nextPingsMs = clock.monotonicMs() + options.probeTimeoutMs;
    this.pings = members.map((member) => {
      const sequence = acks.expect(options.probeTimeoutMs, { ack });
      packets.sendDatagram(member, [encodePing(this.deps, sequence, member.name)]);
      return sequence;
    });
  }
}
