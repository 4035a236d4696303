import type { Payload } from "../../api-helpers/payload.ts";
import type { ListedInstance, ServiceOptions } from "../../base/cluster/service-instance.ts";
import type { CallOptions } from "../calls/types.ts";

/** An instance that a program provides. */
export interface ProvideOptions extends Omit<ServiceOptions, "port" | "check"> {
  /** The port on which the instance listens. Without a port, it gets only calls, and no HTTP requests. */
  readonly port?: number | undefined;
  /**
   * The health check: a function, or a check as in an agent's configuration, such as `{ http: "/health" }`. A function
   * runs every 5 seconds. It fails if it throws, takes 3 seconds, or returns false or a `Response` that is not `ok`.
   */
  readonly check?: (() => unknown) | ServiceOptions["check"];
}

/** The result of `provide`. */
export interface ProvidedInstance {
  /**
   * Removes the instance from all pools. Resolves when balancers and programs have stopped routing to it, after 3 to 30
   * seconds. The node still serves calls.
   */
  drain(): Promise<void>;
}

/** The options of a call to a service. */
export interface ServiceCallOptions extends CallOptions {
  /** All nodes choose the same instance for a key, as long as that instance is available. The key needs a node that has joined. */
  readonly key?: string | undefined;
}

/** Spreads calls and requests over the instances of a service. A call or request that may have run is not retried. */
export interface Service {
  /** Calls a handler on an instance's member. Rejects like `node.call`, or with NO_INSTANCE if no instance accepts. */
  call(name: string, payload?: Uint8Array | string, options?: ServiceCallOptions): Promise<Payload>;
  /**
   * Requests `path`, which begins with "/", by HTTP with Node's `fetch`. Follows no redirect. Rejects as `fetch` does,
   * with NO_INSTANCE if no instance accepts a connection, or with CALL_RESULT_UNKNOWN if a failed member stays silent.
   */
  fetch(path: string, init?: RequestInit & Pick<ServiceCallOptions, "key">): Promise<Response>;
  /** Returns the instances that get calls and requests, as far as the node knows them now. Empty until `node.joined`. */
  instances(): readonly ListedInstance[];
  /**
   * Returns the first `count` instances that a call with this `key` would try, by default only the key's owner. An
   * instance belongs to this node if `program ?? node` is `localMember.name`. Throws INVALID_OPTION, or NOT_JOINED
   * until `node.joined` has resolved.
   */
  ownersOf(key: string, count?: number): readonly ListedInstance[];
  /** Calls `listener` when `instances()` has changed. Returns a function that removes the listener. */
  onChange(listener: (instances: readonly ListedInstance[]) => void): () => void;
  /** Resolves when the node has joined and there is an instance. Rejects with NOT_RUNNING, or with the reason of the signal. */
  ready(options?: CallOptions): Promise<void>;
}
