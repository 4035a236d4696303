/** Keeps one HTTP server of a running Caddy in step with the instances of a service. */

import { type BalancerServer, definePlugin, type PoolInstance, serveBalancer, text } from "serf-ts/plugins";
import { CaddyAdmin, NotRunning } from "./admin.ts";
import { readServer, splitEndpoint, writeServer } from "./server.ts";

export const plugin = definePlugin({
  name: "caddy",
  description: "Balances requests between the instances of a service with Caddy",
  balancer: true,
  options: {
    service: { type: text(), default: "", doc: "Service whose instances get the requests." },
    listen: { type: text(), default: ":8080", doc: "Address for clients." },
    admin: { type: text(), default: "http://localhost:2019", doc: "URL of Caddy's admin API." },
  },
  checkOptions({ admin, service }) {
    if (service === "") return "name a service, such as service=shop";
    return /^https?:\/\//.test(admin) && URL.canParse(admin) ? undefined : "admin must be a URL with http://";
  },
  start(context) {
    const { admin, listen, service } = context.options;
    const caddy = new CaddyAdmin(admin);
    const path = ["apps", "http", "servers", `serf-${context.instance}`];

    async function update(instances: readonly PoolInstance[]): Promise<void> {
      const active = [...new Set(instances.map(({ endpoint }) => endpoint))];
      const before = readServer(await caddy.get(path));
      const requests = await caddy.countRequests();
      // An upstream that is active now can get a request at any moment. An idle one is dropped only with another
      // change, because each change makes Caddy reload.
      const isChange = active.join() !== before.active.join();
      const kept = before.draining.filter((endpoint) => !isChange || requests.get(endpoint));
      const draining = [...kept, ...before.active].filter((endpoint) => !active.includes(endpoint));
      await caddy.set(path, writeServer(listen, { active, draining }));
    }

    async function servers(): Promise<BalancerServer[] | "stopped"> {
      try {
        const server = await caddy.get(path);
        if (server === undefined) return "stopped";
        const { active, draining } = readServer(server);
        const requests = await caddy.countRequests();
        return [...active, ...draining].map((endpoint) => ({
          service,
          ...splitEndpoint(endpoint),
          takesRequests: active.includes(endpoint),
          inFlight: requests.get(endpoint),
        }));
      } catch (error) {
        if (error instanceof NotRunning) return "stopped";
        throw error;
      }
    }

    serveBalancer(context, { services: [service], listen, update, servers });
    return {};
  },
});
