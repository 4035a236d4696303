import { type Endpoint, formatEndpoint } from "../base/address.ts";
import { assert } from "../base/errors.ts";
import type { Links } from "./links.ts";
import type { Schedule } from "./schedule.ts";

/** The largest payload of UDP over IPv4. */
export const packetBytesMax = 65_507;

/** The state that all simulated hosts share: time, links, bound ports and the names in DNS. */
export class Network<Socket> {
  readonly schedule: Schedule;
  readonly links: Links;
  /** The most bytes that a stream delivers at once and has in transit. */
  readonly streamChunkBytesMax: number;
  readonly names = new Map<string, readonly string[]>();
  readonly services = new Map<string, readonly Endpoint[]>();
  private readonly withoutPower = new Set<string>();
  /** The bound ports of each machine, by address. A machine remains after its processes have stopped. */
  private readonly machines = new Map<string, Map<number, Socket>>();

  constructor(schedule: Schedule, links: Links, streamChunkBytesMax: number) {
    this.schedule = schedule;
    this.links = links;
    this.streamChunkBytesMax = streamChunkBytesMax;
  }

  bind(endpoint: Endpoint, socket: Socket): void {
    this.withoutPower.delete(endpoint.address);
    let ports = this.machines.get(endpoint.address);
    if (ports === undefined) {
      ports = new Map();
      this.machines.set(endpoint.address, ports);
    }
    assert(!ports.has(endpoint.port), `${formatEndpoint(endpoint)} is in use`);
    ports.set(endpoint.port, socket);
  }

  unbind(endpoint: Endpoint): void {
    this.machines.get(endpoint.address)?.delete(endpoint.port);
  }

  /** Removes the machine at this address, unless a process still listens on one of its ports. */
  removeIfEmpty(address: string): void {
    if (this.machines.get(address)?.size === 0) this.machines.delete(address);
  }

  /** Turns off the machine at this address. It does not answer until a process starts on it. */
  cutPower(address: string): void {
    this.withoutPower.add(address);
  }

  /** True if a host was created at this address and the machine has power. It then answers even without a listener. */
  hasMachine(address: string): boolean {
    return this.machines.has(address) && !this.withoutPower.has(address);
  }

  socketAt(endpoint: Endpoint): Socket | undefined {
    return this.machines.get(endpoint.address)?.get(endpoint.port);
  }
}
