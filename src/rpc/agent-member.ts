import type { KnownInstances } from "../base/cluster/service-instance.ts";

/** A member, as the agent sees it. */
export interface AgentMember extends KnownInstances {
  readonly name: string;
  /** An IP address. Empty if the agent sent none. */
  readonly address: string;
  readonly port: number;
  readonly tags: Readonly<Record<string, string>>;
  /** "alive", "leaving", "left" or "failed". */
  readonly status: string;
  readonly versions: {
    readonly protocolMin: number;
    readonly protocolMax: number;
    readonly protocolCurrent: number;
    readonly delegateMin: number;
    readonly delegateMax: number;
    readonly delegateCurrent: number;
  };
  /**
   * Present while other members report that they cannot reach this member. The member is marked as failed unless it
   * refutes the suspicion in time. Times are in milliseconds since 1970.
   */
  readonly suspicion?: {
    readonly sinceMs: number;
    /** The members that suspect this member. The first raised the suspicion, and the others confirmed it. */
    readonly accusers: readonly { readonly name: string; readonly sinceMs: number }[];
  };
}
