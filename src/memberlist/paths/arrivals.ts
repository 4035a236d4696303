import { type Endpoint, isSameEndpoint } from "../../base/address.ts";

/**
 * Counts the incoming traffic that shows that members can reach this node: UDP messages, and TCP pings that name it.
 * Answers on streams that this node opened do not count, because they arrive even behind NAT.
 */
export class Arrivals {
  count = 0;
  /** The number of UDP acks in `count`. Members send an ack to the address in the ping, which is the advertised one. */
  ackCount = 0;
  private readonly advertised: () => Endpoint;

  constructor(advertised: () => Endpoint) {
    this.advertised = advertised;
  }

  recordUdp(from: Endpoint, kind: string): void {
    // Ignore this node's own packets. It receives them if it sends to a member that advertises the same address.
    if (isSameEndpoint(from, this.advertised())) return;
    this.count += 1;
    if (kind === "ack") this.ackCount += 1;
  }

  recordStreamPing(): void {
    this.count += 1;
  }
}
