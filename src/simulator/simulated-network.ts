import { type Endpoint, formatEndpoint, memberPortDefault } from "../base/address.ts";
import type { Latency } from "./latency.ts";
import type { LinkConditions } from "./link-conditions.ts";
import { Links, type TrafficCounts } from "./links.ts";
import { Network } from "./network.ts";
import { Schedule } from "./schedule.ts";
import { SeededRandom } from "./seeded-random.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { SimulatedHost } from "./simulated-host.ts";
import { noCosts, type ProcessorCosts } from "./simulated-processor.ts";
import type { SimulatedTransport } from "./simulated-transport.ts";

/** The settings of a simulated network. */
export interface SimulatedNetworkOptions {
  /** Any number. The same seed and the same calls always give the same run. */
  readonly seed: number;
  /** The latency in one direction. Default: 0.5. With a distribution, each packet draws its own latency. */
  readonly latencyMs?: Latency;
  /** The share of lost packets, in [0, 1]. Default: 0. */
  readonly loss?: number;
  /** The number of log messages that each host keeps. Default: 1,000. With 0, logs and metrics are off. */
  readonly logLinesMax?: number;
  /** The most bytes that a stream delivers at once. Default: 65,536. Small values test reading of split messages. */
  readonly streamChunkBytesMax?: number;
  /** The processor time that packets and connections cost each process. Default: none. */
  readonly processor?: ProcessorCosts | undefined;
}

/** A host, an endpoint, or any other object with an address. */
export interface Place {
  readonly address: string;
}

/** The offset of the random number streams for faults, so that faults do not change the protocol's random numbers. */
const faultStreams = 0x8000_0000;

/** A network of simulated hosts. Virtual time passes only in `run` and `runUntil`. */
export class SimulatedNetwork {
  private readonly seed: number;
  private readonly logLinesMax: number;
  private readonly costs: ProcessorCosts;
  private readonly schedule = new Schedule();
  private readonly links: Links;
  private readonly network: Network<SimulatedTransport>;
  /** The disk of each process, by address and port. It remains after the process has stopped. */
  private readonly disks = new Map<string, SimulatedDisk>();
  private hostsCreated = 0;

  constructor(options: SimulatedNetworkOptions) {
    const { seed, latencyMs = 0.5, loss = 0, logLinesMax = 1_000, streamChunkBytesMax = 65_536 } = options;
    this.seed = seed;
    this.logLinesMax = logLinesMax;
    this.costs = options.processor ?? noCosts;
    this.links = new Links(new SeededRandom(seed));
    this.network = new Network(this.schedule, this.links, streamChunkBytesMax);
    this.setLatency(latencyMs);
    this.setLoss(loss);
  }

  get nowMs(): number {
    return this.schedule.nowMs;
  }

  /** The number of events so far, such as packets and stream chunks that arrived, and timers. */
  get eventCount(): number {
    return this.schedule.firedCount;
  }

  /** Creates the host of a new process. It can reuse the address and port of a process that has stopped. */
  createHost(options: { readonly address: string; readonly port?: number; readonly name?: string }): SimulatedHost {
    const { address, port = memberPortDefault, name = address } = options;
    // Each host has its own random number stream, so that one host does not affect the numbers of the others.
    const random = new SeededRandom(this.seed, ++this.hostsCreated);
    const { network, logLinesMax } = this;
    return new SimulatedHost({
      name,
      bound: { address, port },
      network,
      random,
      faultRandom: new SeededRandom(this.seed, faultStreams + this.hostsCreated),
      disk: this.disk(address, port),
      logLinesMax,
      costs: this.costs,
    });
  }

  /**
   * Returns the disk of the process at this address and port, with its files and faults. Each process on a machine has
   * its own disk.
   */
  disk(address: string, port = memberPortDefault): SimulatedDisk {
    const place = formatEndpoint({ address, port });
    let disk = this.disks.get(place);
    if (disk === undefined) {
      disk = new SimulatedDisk();
      this.disks.set(place, disk);
    }
    return disk;
  }

  /** True if a process listens at this address and port. */
  isTaken(place: Endpoint): boolean {
    return this.network.socketAt(place) !== undefined;
  }

  /** Moves a disk's files to another address, as when a machine's address changes. */
  moveDisk(from: Endpoint, to: Endpoint): void {
    this.disks.set(formatEndpoint(to), this.disk(from.address, from.port));
    this.disks.delete(formatEndpoint(from));
  }

  /** Calls `fire` after a delay. Use it for external events such as faults. */
  after(delayMs: number, fire: () => void): void {
    this.schedule.after(delayMs, fire);
  }

  /** Sets the addresses that every host resolves `hostName` to. */
  setName(hostName: string, addresses: readonly string[]): void {
    this.network.names.set(hostName, addresses);
  }

  /** Sets the endpoints that every host finds for the service `name`. */
  setService(name: string, endpoints: readonly Endpoint[]): void {
    this.network.services.set(name, endpoints);
  }

  /** Simulates `ms` milliseconds. */
  run(ms: number): void {
    this.schedule.runUntil(this.nowMs + ms);
  }

  /**
   * Simulates until `condition` is met, or for at most `limitMs`. Returns whether it is met. The condition is checked
   * at the start and after every instant with events.
   */
  runUntil(condition: () => boolean, limitMs: number): boolean {
    const deadlineMs = this.nowMs + limitMs;
    while (!condition()) {
      if (this.schedule.runInstant(deadlineMs)) continue;
      this.schedule.runUntil(deadlineMs);
      return condition();
    }
    return true;
  }

  /** Sets the one-way latency of all links. Throws INVALID_OPTION. */
  setLatency(oneWay: Latency): void {
    this.links.set({ latency: oneWay });
  }

  /** Sets the share of lost packets, in [0, 1]. Streams are not affected. Throws INVALID_OPTION. */
  setLoss(fraction: number): void {
    this.links.set({ loss: fraction });
  }

  /** Changes the given conditions on all links. Throws INVALID_OPTION. */
  setConditions(conditions: Partial<LinkConditions>): void {
    this.links.set(conditions);
  }

  /**
   * Sets the conditions of the links between two groups, in one direction. Undefined means all hosts. Later calls
   * override earlier ones. Throws INVALID_OPTION.
   */
  setLink(
    from: readonly Place[] | undefined,
    to: readonly Place[] | undefined,
    conditions: Partial<LinkConditions>,
  ): void {
    this.links.addRule(from?.map(addressOf), to?.map(addressOf), conditions);
  }

  /** Removes all conditions that were set with `setLink`. */
  clearLinks(): void {
    this.links.clearRules();
  }

  /** The traffic and the faults so far. */
  get traffic(): Readonly<TrafficCounts> {
    return this.links.counts;
  }

  /** Blocks traffic between two groups, in addition to earlier cuts. Packets in transit still arrive. */
  partition(groupA: readonly Place[], groupB: readonly Place[]): void {
    this.cut(groupA, groupB);
    this.cut(groupB, groupA);
  }

  /** Blocks traffic from one group to another. The opposite direction is not affected. */
  cut(from: readonly Place[], to: readonly Place[]): void {
    this.links.cut(from.map(addressOf), to.map(addressOf));
  }

  /**
   * Rejects traffic from `from` to `to`, like a firewall. Packets are lost and streams are refused. The opposite
   * direction is not affected.
   */
  reject(from: readonly Place[], to: readonly Place[]): void {
    this.links.reject(from.map(addressOf), to.map(addressOf));
  }

  /** Returns the addresses whose traffic to `to` is rejected by a firewall. */
  rejectedFrom(to: Place): ReadonlySet<string> {
    return this.links.rejectedFrom(to.address);
  }

  /** True if no link has a fault. Links can still be slow, or rejected by a firewall. */
  get isFair(): boolean {
    return this.links.isFair;
  }

  /** True if no link has a fault or a high latency, and no firewall rejects traffic. */
  get isSound(): boolean {
    return this.links.isSound;
  }

  /** @internal The links that have a fault, a high latency or a rejecting firewall. */
  get faults(): Links["faults"] {
    return this.links.faults;
  }

  /** True if no packet from one host to the other can be lost or held up. */
  passesPackets(from: Place, to: Place): boolean {
    return this.links.passesPackets(from.address, to.address);
  }

  /** Removes all partitions, cuts and rejections. */
  heal(): void {
    this.links.heal();
  }

  /** Kills the process of a host. Its streams close and its timers stop. */
  crash(host: SimulatedHost): void {
    host.crash();
  }
}

function addressOf(place: Place): string {
  return place.address;
}
