import type { Payload } from "../../api/payload.ts";
import type { ListedInstance, ServiceOptions } from "../../base/cluster/service-instance.ts";
import type { CallOptions } from "../calls/types.ts";

/** An instance that a program provides. */
export interface ProvideOptions extends Omit<ServiceOptions, "port" | "check"> {
  /** Where it listens. Without a port, it takes only calls. */
  readonly port?: number | undefined;
  /**
   * A function that runs every 5 seconds, and fails if it throws, returns false or a bad `Response`, or takes 3 seconds. Or a check of the
   * agent, such as `{ http: "/health" }`.
   */
  readonly check?: (() => unknown) | ServiceOptions["check"];
}

/** The result of `provide`. */
export interface ProvidedInstance {
  /**
   * Removes the instance from all pools. Resolves when balancers and programs have stopped routing to it, after 3 to 30
   * seconds. Calls still work.
   */
  drain(): Promise<void>;
}

/** The options of a call to a service. */
export interface ServiceCallOptions extends CallOptions {
  /** All nodes choose the same instance for a key, while it is available. */
  readonly key?: string | undefined;
}

/** Spreads calls and requests over the instances of a service. Nothing that may have run is repeated. */
export interface Service {
  /** Calls a handler on the member of an instance. Rejects as `node.call` does, or with NO_INSTANCE if none takes it. */
  call(name: string, payload?: Uint8Array | string, options?: ServiceCallOptions): Promise<Payload>;
  /**
   * Requests a path, which begins with "/", by HTTP with Node's `fetch`. It follows no redirect. Rejects as `fetch`
   * does, with NO_INSTANCE if none accepts a connection, or with CALL_RESULT_UNKNOWN if a failed member stays silent.
   */
  fetch(path: string, init?: RequestInit & Pick<ServiceCallOptions, "key">): Promise<Response>;
  /** Returns the instances that get calls and requests, as far as the node knows them now. */
  instances(): readonly ListedInstance[];
  /**
   * Returns the first `count` of `instances()` that a call with this `key` tries, by default only its owner. An instance is
   * this node's own if its `program`, or else its `node`, is `localMember.name`. Throws INVALID_OPTION.
   */
  ownersOf(key: string, count?: number): readonly ListedInstance[];
  /** Calls `listener` when `instances()` has changed. Returns a function that removes it. */
  onChange(listener: (instances: readonly ListedInstance[]) => void): () => void;
  /** Resolves when there is an instance. Rejects with NOT_RUNNING, or with the reason of the signal. */
  ready(options?: CallOptions): Promise<void>;
}
