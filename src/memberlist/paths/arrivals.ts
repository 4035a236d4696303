import { type Endpoint, isSameEndpoint } from "../../base/address.ts";

/**
 * Counts the traffic that members begin towards this node: messages by UDP, and pings for its name over their own
 * streams. Answers on the streams of this node do not count, because they also pass NAT.
 */
export class Arrivals {
  count = 0;
  /** The acks among them. Members send an ack to the address in the ping, which is the advertised one. */
  ackCount = 0;
  private readonly advertised: () => Endpoint;

  constructor(advertised: () => Endpoint) {
    this.advertised = advertised;
  }

  recordUdp(from: Endpoint, kind: string): void {
    // If another member advertises the same address, this node gets its own packets for that one.
    if (isSameEndpoint(from, this.advertised())) return;
    this.count += 1;
    if (kind === "ack") this.ackCount += 1;
  }

  recordStreamPing(): void {
    this.count += 1;
  }
}
