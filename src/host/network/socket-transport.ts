import type { Socket as UdpSocket } from "node:dgram";
import { connect, isIP, type LookupFunction, type Server, Socket } from "node:net";
import { type Endpoint, formatEndpoint } from "../../base/address.ts";
import { viewBytes } from "../../base/bytes.ts";
import { dialTimeoutText } from "../../base/go/dial-failure.ts";
import type {
  Clock,
  Logger,
  Metrics,
  Stream,
  StreamHandler,
  Transport,
  TransportFailure,
  TransportReceiver,
} from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import type { BoundSockets } from "./bind-sockets.ts";
import { isOwnAddress } from "./machine-addresses.ts";
import { PacketGate } from "./packet-gate.ts";
import { PacketOutlet } from "./packet-outlet.ts";
import { sendAgainIfRefused } from "./send-again.ts";
import { SocketStream } from "./socket-stream.ts";
import { toTransportFailure } from "./transport-failure.ts";

/**
 * The minimum time between two logged errors of the same kind. At the open-file limit, every incoming connection would
 * otherwise log one.
 */
const errorLogPeriodMs = 60_000;

export interface SocketTransportOptions {
  readonly address: string;
  readonly sockets: BoundSockets;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The size of the kernel's buffer for received packets. */
  readonly udpReceiveBufferBytes: number;
  /** The number of incoming streams that can be open at once. Further streams are closed immediately. */
  readonly acceptedStreamsMax: number;
  /** True to limit each sender to a share of the packets during a flood, and to drop the rest. See `PacketGate`. */
  readonly sharesOutPackets: boolean;
}

/** Sends packets over UDP and streams over TCP. */
export class SocketTransport implements Transport {
  bound: Endpoint;
  /** Checks each new stream before it carries any data. Returns a reason to close it, or undefined to allow it. */
  checkNewStream: (remote: Endpoint, direction: "incoming" | "outgoing", localAddress?: string) => string | undefined =
    () => undefined;
  private udp: UdpSocket;
  private outlet: PacketOutlet;
  private tcp: Server;
  private readonly options: SocketTransportOptions;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly metrics: Metrics;
  /** True for an IPv6 socket, which uses the IPv4-mapped form for IPv4 addresses. */
  private isIpv6: boolean;
  private readonly streams = new Set<SocketStream>();
  private readonly errorLog: RateLimitedLog;
  private readonly gate: PacketGate | undefined;
  private receiver: TransportReceiver | undefined;
  private closed = false;
  private keepsAlive = true;
  /**
   * True while incoming streams are rejected for lack of memory or open files. Packets are still accepted, or the other
   * members would mark this node as failed.
   */
  private isShedding = false;

  constructor(options: SocketTransportOptions) {
    const { address, sockets, clock, logger, metrics } = options;
    this.bound = { address, port: sockets.port };
    this.udp = sockets.udp;
    this.outlet = new PacketOutlet(sockets.udp, clock);
    this.tcp = sockets.tcp;
    this.clock = clock;
    this.logger = logger;
    this.metrics = metrics;
    this.options = options;
    this.isIpv6 = isIP(sockets.address) === 6;
    this.errorLog = new RateLimitedLog({ logger, clock, periodMs: errorLogPeriodMs, subjectsMax: 8 });
    if (options.sharesOutPackets)
      this.gate = new PacketGate({
        afterTurn: setImmediate,
        nowMs: () => clock.monotonicMs(),
        members: () => this.receiver?.allMembers?.() ?? [],
        flooded: () => this.errorLog.log("WARN", "flood", floodText),
      });
    this.prepareSockets();
  }

  /** Closes the listening sockets, and uses `sockets` instead. Open streams are not affected. */
  replaceSockets(sockets: BoundSockets): void {
    for (const socket of this.closed ? [sockets.udp, sockets.tcp] : [this.udp, this.tcp]) socket.close();
    this.outlet.closeSpares();
    if (this.closed) return;
    this.bound = { address: sockets.address, port: sockets.port };
    this.udp = sockets.udp;
    this.outlet = new PacketOutlet(sockets.udp, this.clock);
    this.tcp = sockets.tcp;
    this.isIpv6 = isIP(sockets.address) === 6;
    this.prepareSockets();
    this.keepAlive(this.keepsAlive);
    if (this.receiver !== undefined) this.listen(this.receiver);
  }

  private prepareSockets(): void {
    const { acceptedStreamsMax, metrics, udpReceiveBufferBytes } = this.options;
    growReceiveBuffer(this.udp, udpReceiveBufferBytes);
    this.tcp.maxConnections = acceptedStreamsMax;
    const logError = (what: string) => (error: Error) =>
      this.errorLog.log("ERR", what, `memberlist: Error ${what}: ${error.message}`);
    this.udp.on("error", logError("reading UDP packet"));
    this.tcp.on("error", logError("accepting TCP connection"));
    this.tcp.on("drop", () => metrics.increment("memberlist.tcp.dropped"));
    // Until `listen` is called, incoming connections are closed, so that peers do not wait.
    this.tcp.on("connection", (socket) => this.accept(socket));
  }

  get acceptedStreamsMax(): number {
    return this.tcp.maxConnections;
  }

  listen(receiver: TransportReceiver): void {
    this.receiver = receiver;
    this.udp.on("message", (packet, sender) => {
      const atMs = this.clock.monotonicMs();
      const from = this.fromSocketAddress(sender);
      this.outlet.recordSender(sender.address, atMs);
      if (this.gate?.admits(from, atMs) === false) this.metrics.increment("memberlist.udp.dropped");
      else this.receiver?.receivePacket(from, viewBytes(packet, 0, packet.length), atMs);
    });
  }

  sendPacket(to: Endpoint, packet: Uint8Array): void {
    if (this.closed) return;
    // Node would throw for port 0, and would send packets for an empty address to this machine.
    if (to.port === 0 || to.address === "") {
      const detail = `no packet can be sent to ${formatEndpoint(to)}`;
      setImmediate(() => this.failPacket(to, { kind: "unreachable", detail }));
      return;
    }
    const address = this.toSocketAddress(to.address);
    if (reportsIcmpErrors) {
      const failed = (error: Error) => this.failPacket(to, toTransportFailure(error));
      sendAgainIfRefused(() => (this.closed ? undefined : this.udp), packet, to.port, address, failed);
    } else {
      this.outlet.send(packet, to.port, address, this.packetSent);
    }
  }

  get isCongested(): boolean {
    return this.outlet.isCongested;
  }

  isOwnAddress(address: string): boolean {
    return isOwnAddress(address);
  }

  isOwnContainer(address: string): boolean {
    return this.outlet.isOwnContainer(address);
  }

  openStream(to: Endpoint, timeoutMs: number, handler: StreamHandler): Stream {
    const { address: host, port } = to;
    const socket = this.closed
      ? new Socket()
      : connect({ host, port, allowHalfOpen: true, noDelay: true, lookup: rejectNames });
    const stream = new SocketStream(socket, to, this.streams);
    if (this.closed) {
      stream.destroy();
      return stream;
    }
    stream.handle(handler);
    stream.awaitConnection(timeoutMs, dialTimeoutText(formatEndpoint(to)), () =>
      this.checkNewStream(to, "outgoing", socket.localAddress),
    );
    return stream;
  }

  /** Sets whether the sockets keep the process running. Default: true. Streams always do, but they are short-lived. */
  keepAlive(wanted: boolean): void {
    this.keepsAlive = wanted;
    for (const socket of [this.udp, this.tcp]) {
      if (wanted) socket.ref();
      else socket.unref();
    }
  }

  /** True to close all incoming streams immediately. False to accept them again. */
  shedLoad(wanted: boolean): void {
    this.isShedding = wanted;
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.receiver = undefined;
    this.udp.close();
    this.outlet.closeSpares();
    this.tcp.close();
    for (const stream of [...this.streams]) stream.destroy();
  }

  /** The callback of `udp.send`. All packets can share it, because the error contains the destination. */
  private readonly packetSent = (error: Error | null): void => {
    if (error === null) return;
    const { address, port } = error as unknown as Endpoint;
    this.failPacket(this.fromSocketAddress({ address, port }), toTransportFailure(error));
  };

  private failPacket(to: Endpoint, failure: TransportFailure): void {
    if (this.receiver === undefined) return;
    this.metrics.increment("memberlist.udp.failed");
    this.receiver.packetFailed(to, failure);
  }

  private accept(socket: Socket): void {
    const { remoteAddress, remotePort } = socket;
    const isClosed = remoteAddress === undefined || remotePort === undefined;
    if (this.isShedding) this.metrics.increment("memberlist.tcp.dropped");
    if (this.receiver === undefined || isClosed || this.isShedding) {
      socket.on("error", (error) => this.logger.log("DEBUG", `memberlist: Error closing connection: ${error.message}`));
      socket.destroy();
      return;
    }
    const remote = this.fromSocketAddress({ address: remoteAddress, port: remotePort });
    const stream = new SocketStream(socket, remote, this.streams);
    const local = this.fromSocketAddress({ address: socket.localAddress ?? "", port: 0 });
    if (this.checkNewStream(remote, "incoming", local.address) === undefined)
      stream.handle(this.receiver.acceptStream(stream));
    else stream.destroy();
  }

  private toSocketAddress(address: string): string {
    return this.isIpv6 && !address.includes(":") ? `::ffff:${address}` : address;
  }

  private fromSocketAddress({ address, port }: Endpoint): Endpoint {
    return { address: this.isIpv6 && address.startsWith("::ffff:") ? address.slice(7) : address, port };
  }
}

const floodText =
  "memberlist: More packets come than can be read: taking a share of each sender's, and dropping the others unread";

/** True if UDP sockets report ICMP errors. See `sendAgainIfRefused`. */
const reportsIcmpErrors = process.versions["bun"] !== undefined;

/** Endpoints are always addresses. Reject a name instead of looking it up and connecting to the result. */
const rejectNames: LookupFunction = (name, _options, callback) =>
  callback(new Error(`"${name}" is not an IP address`), "");

/** Sets the size of the receive buffer. Halves a size that the system rejects. Linux silently caps the size instead. */
function growReceiveBuffer(udp: UdpSocket, wantedBytes: number): void {
  for (let bytes = wantedBytes; bytes >= 1_024; bytes = Math.floor(bytes / 2)) {
    try {
      udp.setRecvBufferSize(bytes);
      return;
    } catch {
      // Try half the size.
    }
  }
}
