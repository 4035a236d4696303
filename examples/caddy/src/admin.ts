/** A client of Caddy's admin API: https://caddyserver.com/docs/api */

const timeoutMs = 2_500;

/** Nothing listens at the admin address. Any other error leaves open whether Caddy runs. */
export class NotRunning extends Error {}

export class CaddyAdmin {
  private readonly origin: string;

  constructor(url: string) {
    this.origin = new URL(url).origin;
  }

  /** Resolves to the value at a path of the running configuration, or to undefined if there is none. */
  async get(path: readonly string[]): Promise<unknown> {
    return valueAt(await this.request("/config/"), path);
  }

  /** Sets one value of the configuration, and leaves the rest alone. Caddy reloads only if something has changed. */
  async set(path: readonly string[], value: object): Promise<void> {
    const config = await this.request("/config/");
    // Caddy does not create missing parents, so the value is wrapped in them.
    let [parents, wrapped] = [path, value];
    while (parents.length > 0 && valueAt(config, parents.slice(0, -1)) === undefined)
      [parents, wrapped] = [parents.slice(0, -1), { [parents.at(-1)!]: wrapped }];
    await this.request(`/config/${parents.join("/")}`, wrapped);
  }

  /** Resolves to the number of in-flight requests, by upstream. Caddy forgets upstreams that no route has. */
  async countRequests(): Promise<Map<string, number>> {
    const upstreams = (await this.request("/reverse_proxy/upstreams")) as { address: string; num_requests: number }[];
    return new Map(upstreams.map(({ address, num_requests }) => [address, num_requests]));
  }

  private async request(path: string, body?: object): Promise<unknown> {
    const { origin } = this;
    const response = await fetch(`${origin}${path}`, {
      ...(body && { method: "POST", body: JSON.stringify(body) }),
      // Caddy takes `fetch` for a browser, and wants its origin. Each reload ends the API's open connections.
      headers: { "Content-Type": "application/json", Origin: origin, Connection: "close" },
      signal: AbortSignal.timeout(timeoutMs),
    }).catch((error) => {
      if (error.cause?.code === "ECONNREFUSED") throw new NotRunning(`Caddy does not run at ${origin}`);
      throw new Error(`Caddy does not answer at ${origin}: ${(error.cause ?? error).message}`);
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`Caddy has answered ${response.status}: ${text.trim()}`);
    return text === "" ? undefined : JSON.parse(text);
  }
}

function valueAt(config: unknown, path: readonly string[]): unknown {
  return path.reduce((value, key) => Object(value)[key], config) ?? undefined;
}
