import type { Socket } from "node:dgram";
import type { Clock } from "../../base/host.ts";
import { bridgeNames } from "./advertised-address.ts";
import { ContainerNetworks } from "./container-networks.ts";
import { isBlocked, SpareSocket, shrinkSendBuffer } from "./spare-socket.ts";

/** Together, these send buffers hold about 35 full packets. A ping waits 400 ms behind them at 1 Mbit/s. */
const mainBufferBytes = 32 * 1024;
const liveBufferBytes = 8 * 1024;
/** After a machine's last packet, the kernel keeps its ARP entry for at least this time. */
const liveMs = 3_000;
/** The list of senders is cleared at this length. A few of them are enough to detect congestion. */
const sendersMax = 1_024;
const containersEveryMs = 10_000;

/**
 * Sends each packet immediately, and detects a congested link.
 *
 * The main socket fills up if the link is slow, or if its packets wait for ARP. To tell the two apart, packets for
 * machines that have just sent something then get a spare socket of their own. Only a slow link, or a bad path to
 * such a machine, fills that one too.
 */
export class PacketOutlet {
  private readonly main: Socket;
  private readonly clock: Clock;
  private readonly forLive: SpareSocket;
  private readonly forAny: SpareSocket;
  /** The time of the last packet from each address. */
  private readonly senders = new Map<string, number>();
  private readonly containers = new ContainerNetworks(bridgeNames);
  private containersReadMs = Number.NEGATIVE_INFINITY;

  constructor(main: Socket, clock: Clock) {
    const { address } = main.address();
    this.main = main;
    this.clock = clock;
    this.forLive = new SpareSocket(address, liveBufferBytes);
    this.forAny = new SpareSocket(address);
    shrinkSendBuffer(main, mainBufferBytes);
  }

  get isCongested(): boolean {
    return this.forLive.isBlocked && isBlocked(this.main);
  }

  isOwnContainer(address: string): boolean {
    if (this.clock.monotonicMs() - this.containersReadMs >= containersEveryMs) {
      this.containers.refresh();
      this.containersReadMs = this.clock.monotonicMs();
    }
    return this.containers.contains(address);
  }

  recordSender(address: string, atMs: number): void {
    if (this.senders.size >= sendersMax) this.senders.clear();
    this.senders.set(address, atMs);
  }

  /** The first packet that finds a socket full can be sent twice: from the next socket now, and from the queue later. */
  send(packet: Uint8Array, port: number, address: string, sent: (error: Error | null) => void): void {
    if (!isBlocked(this.main)) this.main.send(packet, port, address, sent);
    if (!isBlocked(this.main)) {
      this.closeSpares();
      return;
    }
    if (this.isLive(address) && this.forLive.trySend(packet, port, address)) return;
    this.forAny.send(packet, port, address);
  }

  closeSpares(): void {
    this.forLive.close();
    this.forAny.close();
  }

  private isLive(address: string): boolean {
    const atMs = this.senders.get(address);
    return atMs !== undefined && this.clock.monotonicMs() - atMs < liveMs;
  }
}
