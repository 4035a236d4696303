import type { Socket } from "node:dgram";

/** Each attempt consumes one pending error. More than a few errors mean that the system rejects every packet. */
const triesMax = 4;

/**
 * Sends a packet on a socket that reports ICMP errors. Bun's sockets do that, those of Node do not. After a packet to a
 * closed port, the next `send` fails with ECONNREFUSED, even if it goes to another address. That packet is lost.
 * Without a retry, a crashed member would therefore disturb the gossip to others. `failed` is called for any other
 * error, and after several refused attempts. `socket` returns undefined after it is closed.
 */
export function sendAgainIfRefused(
  socket: () => Pick<Socket, "send"> | undefined,
  packet: Uint8Array,
  port: number,
  address: string,
  failed: (error: NodeJS.ErrnoException) => void,
): void {
  let tries = 0;
  const attempt = (): void => {
    tries++;
    socket()?.send(packet, port, address, (error: NodeJS.ErrnoException | null) => {
      if (error === null || error === undefined) return;
      if (error.code === "ECONNREFUSED" && tries < triesMax) attempt();
      else failed(error);
    });
  };
  attempt();
}
