import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { onTestFinished } from "vitest";

/**
 * Makes an agent in this process take its new RPC clients for strangers, until the returned function is called. The
 * connections are on loopback. The agent only sees another address.
 */
export function treatClientsAsStrangers(rpcAddress: string): () => void {
  const disguise = (message: unknown) => {
    const { socket } = message as { socket: Socket };
    if (rpcAddress.endsWith(`:${socket.localPort}`))
      Object.defineProperty(socket, "remoteAddress", { value: "192.0.2.1" });
  };
  const stop = () => void unsubscribe("net.server.socket", disguise);
  subscribe("net.server.socket", disguise);
  onTestFinished(stop);
  return stop;
}
