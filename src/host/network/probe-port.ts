import { connect } from "node:net";
import type { Endpoint } from "../../base/address.ts";
import { setTimeLimit } from "../time-limit.ts";
import { lookup } from "./lookup.ts";

export type PortState = "accepted" | "refused" | "silent";

/** Opens a TCP connection, and closes it. `from` is the local address to use. Never rejects. */
export function probePort({ address, port }: Endpoint, timeoutMs: number, from?: string): Promise<PortState> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port, localAddress: from, lookup }).unref();
    const timer = setTimeLimit(() => end("silent"), timeoutMs).unref();
    const end = (state: PortState): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(state);
    };
    socket.once("connect", () => end("accepted"));
    socket.on("error", ({ code }: NodeJS.ErrnoException) => end(code === "ECONNREFUSED" ? "refused" : "silent"));
  });
}
