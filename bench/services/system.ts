/** The operations that the benchmark needs from serf-ts and from Consul. */

import type { Sandbox } from "../../test/support/sandbox.ts";

export const gossipKey = Buffer.alloc(32, 1).toString("base64");

export interface Instance {
  readonly name: string;
  readonly id: string;
  readonly port: number;
  readonly address?: string;
}

export interface Owner {
  /** The address to join. */
  readonly address: string;
  register(instances: readonly Instance[]): Promise<unknown>;
  deregister(instance: Instance): Promise<unknown>;
}

/** An agent in a process of its own. */
export interface BenchAgent extends Owner {
  readonly pid: number;
  /** Reads all instances of the cluster. */
  countInstances(): Promise<number>;
}

/** A pool of HAProxy for the service `web`. */
export interface Pool {
  readonly port: number;
  readonly check: boolean;
  /** One of `System.updates`. */
  readonly update: "socket" | "reload";
}

export interface Role {
  readonly name: string;
  /** Without it, the agent begins a cluster, and is Consul's server. */
  readonly join?: Pick<Owner, "address">;
  readonly dnsPort?: number;
  /** Only serf-ts has a dashboard to switch on. */
  readonly dashboardPort?: number;
  readonly pool?: Pool;
}

/** Many members. One of them is the `owner`. */
export interface Crowd {
  readonly owner: Owner;
  readonly allGossip: boolean;
}

export interface System {
  readonly title: string;
  readonly zone: string;
  /** Its ways to give HAProxy a new server. */
  readonly updates: readonly Pool["update"][];
  start(sandbox: Sandbox, role: Role): Promise<BenchAgent>;
  /** Each member has all `instances`. */
  startCrowd(sandbox: Sandbox, size: number, instances: readonly Instance[]): Promise<Crowd>;
}
