/** The instances of services, and load balancers. */

/** An instance of a service that should get requests. */
export interface PoolInstance {
  readonly service: string;
  /** The name of the instance's member. */
  readonly node: string;
  /** Distinguishes the instances of a service on one member. */
  readonly id: string;
  /** The IP address. */
  readonly address: string;
  readonly port: number;
  /** The address and the port, such as "10.0.0.2:8000" or "[fd00::2]:8000". Instances can share an endpoint. */
  readonly endpoint: string;
  /** The instance's share of the requests, from 1 to 256. */
  readonly weight: number;
  /** The instance's own tags, without those of its member. Quote them before you write them into a configuration. */
  readonly tags: Readonly<Record<string, string>>;
}

/** A service as a plugin follows it. */
export interface WatchedService {
  /** Returns the instances that should get requests now, sorted by member and ID. */
  instances(): readonly PoolInstance[];
  /**
   * Calls the listener after each change of `instances()`, but not before `start` has returned. Returns a function that
   * removes the listener.
   */
  onChange(listener: (instances: readonly PoolInstance[]) => void): () => void;
}

/** A server that a running load balancer has. */
export interface BalancerServer {
  readonly service: string;
  /** The IP address. */
  readonly address: string;
  readonly port: number;
  /** Whether the balancer sends new requests to this server. */
  readonly takesRequests: boolean;
  /** The number of in-flight requests. Without it, a drain lasts its minimum time. */
  readonly inFlight?: number | undefined;
}

/** A load balancer that a plugin controls. No call of `update` or `servers` overlaps another. */
export interface PluginBalancer {
  /** The names of the services whose requests the balancer distributes. */
  readonly services: readonly string[];
  /**
   * Where the balancer accepts clients: ":8080" or "10.0.0.80:443". While its agent or its plugin is away, other
   * members connect to this port to learn whether the balancer still runs.
   */
  readonly listen: string;
  /**
   * Makes the balancer send new requests only to these instances, of all `services`. Requests in flight must go on.
   * Called when `start` has returned, and after each change. It is called again if it throws, if the balancer is
   * stopped, or if `servers` differs from the instances.
   */
  update(instances: readonly PoolInstance[]): void | Promise<void>;
  /**
   * Returns the servers of the running balancer, including removed servers that still have requests. Returns "stopped"
   * if the balancer does not run. Throw if you do not know: deploys then wait.
   */
  servers(): readonly BalancerServer[] | "stopped" | Promise<readonly BalancerServer[] | "stopped">;
}

/** @internal The agent's code behind the functions below. A plugin can have its own copy of this module. */
export interface PoolFunctions {
  watchService(name: string): Promise<WatchedService>;
  serveBalancer(balancer: PluginBalancer): void;
}

/**
 * Follows the instances of a service. `context` is the argument of `start`. The list stays whole while the agent joins
 * or another agent restarts, and keeps the members that are silent but still serve.
 */
export async function watchService(context: { readonly pools: PoolFunctions }, name: string): Promise<WatchedService> {
  return context.pools.watchService(name);
}

/**
 * Lets the agent keep a load balancer up to date, and makes drains and deploys wait for it. Call it once in `start`,
 * with its `context`. The plugin must declare `balancer: true`.
 */
export function serveBalancer(context: { readonly pools: PoolFunctions }, balancer: PluginBalancer): void {
  context.pools.serveBalancer(balancer);
}
