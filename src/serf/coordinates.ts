import type { Host } from "../base/host.ts";
import { type Coordinate, distanceSeconds } from "../coordinate/coordinate.ts";
import { Vivaldi } from "../coordinate/vivaldi.ts";
import { encodePingPayload } from "./ping-payload.ts";

/**
 * The network coordinates of this node and of the other members. Each ack of a probe carries its sender's coordinate,
 * and the probe measures the round trip time. So coordinates need no packets of their own.
 */
export class Coordinates {
  private readonly nodeName: string;
  private readonly host: Host;
  private readonly vivaldi: Vivaldi;
  /** The newest coordinates of the other members, by name. */
  private readonly known = new Map<string, Coordinate>();
  /** The cached payload of this node's acks. It is valid until the next measurement. */
  private payload: Uint8Array | undefined;

  constructor(nodeName: string, host: Host) {
    this.nodeName = nodeName;
    this.host = host;
    this.vivaldi = new Vivaldi(host.random);
  }

  get resetCount(): number {
    return this.vivaldi.resetCount;
  }

  /** Undefined for a member that has not sent an ack yet. */
  find(name: string): Coordinate | undefined {
    return name === this.nodeName ? this.vivaldi.coordinate : this.known.get(name);
  }

  /** Removes what is known of a former member. */
  forget(name: string): void {
    this.vivaldi.forget(name);
    this.known.delete(name);
  }

  ackPayload(): Uint8Array {
    this.payload ??= encodePingPayload(this.vivaldi.coordinate, true);
    return this.payload;
  }

  observe(name: string, theirs: Coordinate, roundTripMs: number): void {
    const { logger, metrics } = this.host;
    const before = this.vivaldi.coordinate;
    const problem = this.vivaldi.observe(name, theirs, roundTripMs / 1000);
    if (problem !== undefined) {
      metrics.increment("serf.coordinate.rejected");
      logger.log("TRACE", `serf: Rejected coordinate from ${name}: ${problem}`);
      return;
    }
    this.payload = undefined;
    if (roundTripMs === 0) metrics.increment("serf.coordinate.zero-rtt");
    metrics.sample("serf.coordinate.adjustment-ms", distanceSeconds(before, this.vivaldi.coordinate) * 1000);
    this.known.set(name, theirs);
  }
}
