import { once } from "node:events";
import type { Server } from "node:http";

/** X11, SIP, IRC and Amanda. Browsers refuse these ports, and so does Node's fetch. */
const refusedPorts: readonly number[] = [6000, 5060, 5061, 6566, 6665, 6666, 6667, 6668, 6669, 10_080];

/** Has a server listen on loopback, at a port that fetch refuses. Returns the port. */
export async function listenAtRefusedPort(server: Server): Promise<number> {
  for (const port of refusedPorts) {
    server.listen(port, "127.0.0.1");
    const isListening = await once(server, "listening").then(
      () => true,
      () => false,
    );
    if (isListening) return port;
  }
  throw new Error(`none of these ports is free: ${refusedPorts.join(", ")}`);
}
