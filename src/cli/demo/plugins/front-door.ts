/** The demo's load balancer. It is as small as the public interface allows, and is not for production. */

import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { definePlugin, integer, type PoolInstance, serveBalancer } from "../../../plugins/index.ts";

const service = "shop";

export const plugin = definePlugin({
  name: "front-door",
  description: "Balances the requests of `serf demo`",
  balancer: true,
  options: { port: { type: integer(1, 65_535), default: 8080, doc: "Port for clients, on loopback." } },
  async start(context) {
    const { port } = context.options;
    const proxy = new RoundRobin();
    const server = createServer((incoming, response) => proxy.forward(incoming, response));
    await once(server.listen(port, "127.0.0.1"), "listening");
    serveBalancer(context, {
      services: [service],
      listen: `127.0.0.1:${port}`,
      update(instances) {
        proxy.pool = instances;
      },
      servers: () => proxy.servers(),
    });
    return { stop: () => server.close().closeAllConnections() };
  },
});

class RoundRobin {
  pool: readonly PoolInstance[] = [];
  private readonly inFlight = new Map<object, PoolInstance>();
  private turn = 0;

  /** As HAProxy does, it tries another server if one refuses the connection. */
  forward(incoming: IncomingMessage, response: ServerResponse, tried: readonly string[] = []): void {
    const choices = this.pool.filter(({ endpoint }) => !tried.includes(endpoint));
    const chosen = choices[this.turn++ % choices.length];
    if (chosen === undefined) return void response.writeHead(503).end("No member serves the shop\n");
    const { headers, method, url: path } = incoming;
    const outgoing = request({ host: chosen.address, port: chosen.port, method, path, headers, agent: false });
    this.inFlight.set(outgoing, chosen);
    outgoing.on("close", () => this.inFlight.delete(outgoing));
    outgoing.on("socket", (socket) => socket.once("connect", () => incoming.pipe(outgoing)));
    outgoing.on("response", (answer) => {
      answer.on("error", () => response.destroy()).pipe(response.writeHead(answer.statusCode!, answer.headers));
    });
    outgoing.on("error", ({ syscall }: NodeJS.ErrnoException) => {
      if (syscall === "connect") this.forward(incoming, response, [...tried, chosen.endpoint]);
      else response.destroy();
    });
    response.on("close", () => outgoing.destroy());
  }

  /** Includes the removed servers that still have requests, so that a deploy waits for those. */
  servers() {
    const busy = [...this.inFlight.values()];
    const known = new Map([...this.pool, ...busy].map((instance) => [instance.endpoint, instance]));
    return [...known.values()].map(({ address, endpoint, port }) => ({
      service,
      address,
      port,
      takesRequests: this.pool.some((one) => one.endpoint === endpoint),
      inFlight: busy.filter((one) => one.endpoint === endpoint).length,
    }));
  }
}
