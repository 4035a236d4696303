import { type Endpoint, formatEndpoint } from "../base/address.ts";
import type { Stream, StreamHandler, Transport, TransportReceiver } from "../base/host.ts";
import { type Network, packetBytesMax } from "./network.ts";
import { ScheduledEvent } from "./schedule.ts";
import type { SimulatedClock } from "./simulated-clock.ts";
import type { SimulatedProcess } from "./simulated-process.ts";
import { SimulatedStream } from "./simulated-stream.ts";

/** The time after which an unanswered connection attempt is repeated. */
const connectAgainMs = 1_000;

/**
 * The packets and streams of one simulated host. It behaves like real sockets: a packet to a closed port is lost
 * without an error. A stream to a machine without a listener is refused. A stream to an address that does not answer
 * times out.
 */
export class SimulatedTransport implements Transport {
  bound: Endpoint;
  readonly process: SimulatedProcess;
  /** The numbers of packets that this host has sent, and of connections that it has tried to open. */
  readonly counts = { packets: 0, connections: 0 };
  private readonly network: Network<SimulatedTransport>;
  private readonly clock: SimulatedClock;
  private readonly streams = new Set<SimulatedStream>();
  private receiver: TransportReceiver | undefined;
  private closed = false;

  constructor(bound: Endpoint, network: Network<SimulatedTransport>, process: SimulatedProcess, clock: SimulatedClock) {
    this.bound = bound;
    this.network = network;
    this.process = process;
    this.clock = clock;
    network.bind(bound, this);
  }

  /** The number of streams that are open or being opened. */
  get streamCount(): number {
    return this.streams.size;
  }

  listen(receiver: TransportReceiver): void {
    this.receiver = receiver;
  }

  sendPacket(to: Endpoint, packet: Uint8Array): void {
    if (this.closed) return;
    if (this.process.isStalled) {
      const held = packet.slice();
      this.process.depart(() => this.sendPacket(to, held));
      return;
    }
    const { schedule, links } = this.network;
    if (packet.length > packetBytesMax || to.port === 0) {
      const detail =
        to.port === 0 ? `no packet can be sent to ${formatEndpoint(to)}` : `message too long: ${packet.length} bytes`;
      const fail = () => this.receiver?.packetFailed(to, { kind: "unreachable", detail });
      schedule.after(0, () => this.process.take("packet", fail));
      return;
    }
    const { address } = this.bound;
    this.counts.packets++;
    this.process.processor.spend("packetMs");
    for (let copies = links.duplicates(address, to.address) ? 2 : 1; copies > 0; copies--) {
      const delayMs = links.packetDelayMs(address, to.address, packet.length, schedule.nowMs);
      if (delayMs === undefined) continue;
      // A copy, because the sender and the receiver must not share memory.
      schedule.add(new PacketArrival(this.network, this.bound, to, packet.slice()), delayMs);
    }
  }

  openStream(to: Endpoint, timeoutMs: number, handler: StreamHandler): Stream {
    const stream = new SimulatedStream(this.network, this.process, { local: this.bound, remote: to }, this.streams);
    if (this.closed) {
      stream.destroy();
      return stream;
    }
    stream.handle(handler);
    this.counts.connections++;
    this.process.processor.spend("connectionMs");
    stream.timeout = this.network.schedule.after(this.clock.trueMs(timeoutMs), () =>
      stream.fail({ kind: "timeout", detail: `no connection to ${formatEndpoint(to)} within ${timeoutMs} ms` }),
    );
    this.process.depart(() => this.dial(stream));
    return stream;
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.receiver = undefined;
    this.network.unbind(this.bound);
    for (const stream of [...this.streams]) stream.release();
  }

  /** Resets all open streams for both sides, like a gateway that has lost its state. */
  resetStreams(): void {
    for (const stream of [...this.streams]) stream.reset();
  }

  /** Handles a power failure. The peers are not notified that their streams have closed. */
  closeSilently(): void {
    for (const stream of [...this.streams]) stream.closeSilently();
    this.close();
  }

  /** Moves the sockets to a new address. Open streams stop carrying data, and neither end is notified. */
  move(to: Endpoint): void {
    if (this.closed) return;
    for (const stream of this.streams) stream.silence();
    this.network.unbind(this.bound);
    this.network.removeIfEmpty(this.bound.address);
    this.bound = to;
    this.network.bind(to, this);
  }

  deliver(from: Endpoint, packet: Uint8Array): void {
    if (!this.process.begins("packet")) {
      this.process.hold("packet", () => this.deliver(from, packet), packet.length);
      return;
    }
    this.process.processor.spend("packetMs");
    this.receiver?.receivePacket(from, packet, this.clock.monotonicMs());
    this.process.ended("packet");
  }

  private dial(stream: SimulatedStream): void {
    if (stream.isClosed || stream.isSilenced) return;
    const { schedule, links } = this.network;
    const { local, remote } = stream;
    const isCut = links.isCut(local.address, remote.address) || links.isCut(remote.address, local.address);
    if (isCut || !this.network.hasMachine(remote.address)) {
      schedule.after(connectAgainMs, () => this.dial(stream));
      return;
    }
    schedule.after(links.segmentDelayMs(local.address, remote.address, 0, schedule.nowMs), () => {
      if (stream.isClosed || stream.isSilenced) return;
      const isRejected = links.isRejected(local.address, remote.address);
      if (!isRejected && this.network.socketAt(remote)?.accept(stream)) return;
      const refuse = () => stream.fail({ kind: "refused", detail: "connection refused" });
      schedule.after(links.latencyMs(remote.address, local.address), refuse);
    });
  }

  /**
   * Connects a stream from another host to a new stream on this one. Returns false if there is no listener. The kernel
   * accepts a stream even for a paused process, which handles the stream later.
   */
  private accept(remoteEnd: SimulatedStream): boolean {
    const { network } = this;
    if (this.receiver === undefined) return false;
    const { address } = this.bound;
    const localEnd = new SimulatedStream(
      network,
      this.process,
      { local: this.bound, remote: remoteEnd.local },
      this.streams,
    );
    network.schedule.after(network.links.latencyMs(address, remoteEnd.local.address), () => remoteEnd.open());
    const breaks = network.links.breakOf(remoteEnd.local.address, address);
    remoteEnd.connectTo(localEnd, breaks);
    localEnd.connectTo(remoteEnd, breaks);
    this.process.take("stream", () => {
      this.process.processor.spend("connectionMs");
      if (this.receiver !== undefined && !localEnd.isClosed) localEnd.handle(this.receiver.acceptStream(localEnd));
    });
    return true;
  }
}

class PacketArrival extends ScheduledEvent {
  private readonly network: Network<SimulatedTransport>;
  private readonly from: Endpoint;
  private readonly to: Endpoint;
  private readonly packet: Uint8Array;

  constructor(network: Network<SimulatedTransport>, from: Endpoint, to: Endpoint, packet: Uint8Array) {
    super();
    this.network = network;
    this.from = from;
    this.to = to;
    this.packet = packet;
  }

  fire(): void {
    this.network.socketAt(this.to)?.deliver(this.from, this.packet);
  }
}
