/**
 * A packet for a machine of the local network waits in the kernel until ARP has an answer, or for three seconds. The
 * packet occupies its socket's send buffer meanwhile. So a few switched-off machines can block packets to all others.
 */

import type { Socket } from "node:dgram";
import { createGossipSocket } from "./bind-sockets.ts";

/** Whether the system has refused a packet for lack of buffer space, and Node still holds it. Bun has no such queue. */
export function isBlocked(socket: Socket): boolean {
  return socket.getSendQueueCount?.() > 0;
}

/**
 * Sends from another port while the node's own socket is blocked. Members still answer to the address inside a message.
 * This socket reads nothing, because a firewall that guards the node's port may leave the spare port open.
 */
export class SpareSocket {
  private readonly address: string;
  private socket: Socket | undefined;

  /** `address` is the address that the node listens on. */
  constructor(address: string) {
    this.address = address;
  }

  send(packet: Uint8Array, port: number, address: string): void {
    if (this.sendOnce(packet, port, address)) return;
    this.close();
    this.sendOnce(packet, port, address);
  }

  close(): void {
    this.socket?.close();
    this.socket = undefined;
  }

  private sendOnce(packet: Uint8Array, port: number, address: string): boolean {
    this.socket ??= this.open();
    this.socket.send(packet, port, address);
    return !isBlocked(this.socket);
  }

  private open(): Socket {
    const socket = createGossipSocket(this.address).unref();
    // If the socket cannot be opened, as at the open-file limit, its packets are lost. The protocol tolerates loss.
    socket.on("error", () => undefined);
    return socket.bind({ address: this.address, port: 0, exclusive: true });
  }
}
