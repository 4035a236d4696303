/** Writes and reads the JSON of one HTTP server of Caddy. Upstreams are endpoints, such as "10.0.0.2:8000". */

export interface Upstreams {
  /** These get the new requests. */
  readonly active: readonly string[];
  /** These have been removed. They stay in a route that no request reaches, so that Caddy still counts their requests. */
  readonly draining: readonly string[];
}

interface Server {
  readonly routes?: readonly { readonly handle: readonly { readonly upstreams?: readonly { dial: string }[] }[] }[];
}

export function writeServer(listen: string, { active, draining }: Upstreams): object {
  const proxyTo = (endpoints: readonly string[]) => ({
    handler: "reverse_proxy",
    upstreams: endpoints.map((dial) => ({ dial })),
    // If an instance refuses the connection, Caddy tries another one.
    load_balancing: { selection_policy: { policy: "least_conn" }, try_duration: "2s", try_interval: "50ms" },
  });
  const unavailable = { handler: "static_response", status_code: 503 };
  return {
    listen: [listen],
    routes: [
      { handle: [active.length > 0 ? proxyTo(active) : unavailable], terminal: true },
      ...(draining.length > 0 ? [{ handle: [proxyTo(draining)] }] : []),
    ],
  };
}

export function readServer(server: unknown): Upstreams {
  const { routes = [] } = (server ?? {}) as Server;
  const [active = [], draining = []] = routes.map(({ handle }) => handle[0]?.upstreams?.map(({ dial }) => dial));
  return { active, draining };
}

export function splitEndpoint(endpoint: string): { address: string; port: number } {
  const colon = endpoint.lastIndexOf(":");
  return { address: endpoint.slice(0, colon).replace(/^\[|\]$/g, ""), port: Number(endpoint.slice(colon + 1)) };
}
