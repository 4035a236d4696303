/** The facts that the RPC command `examine` collects for `serf doctor`. They are sent as JSON. */

/** The limit on members in one request. The agent examines them at the same time. */
export const examinedMax = 100;

/**
 * The result of a ping over TCP.
 * - `refused`, `unreachable`: there was no connection.
 * - `silent`, `closed`: there was a connection, but no answer.
 * - `rejected`: the answer was not an ack, as with another key.
 */
export type TcpResult = "ok" | "refused" | "unreachable" | "silent" | "closed" | "rejected";

/** The tests of the network from one member to another. */
export interface PathFacts {
  readonly to: string;
  readonly tcp: TcpResult;
  /** Why TCP failed. */
  readonly detail: string;
  /** Whether a ping over UDP was answered over UDP. */
  readonly udp: boolean;
  /** If full packets were lost: their size, and the largest tested size that arrived, or 0. */
  readonly sizeLimit?: { readonly lostBytes: number; readonly passedBytes: number };
  /** If the other member tested at the same time: whether its UDP pings arrived. */
  readonly heard?: boolean;
}

/** Something on one member that does not work. */
export interface Fault {
  /** Such as "handler-missing". Later versions can add kinds. */
  readonly kind: string;
  /** Names the handler, plugin, check or seed, and its state. */
  readonly detail: string;
}

/** The state of one agent, in its own view. */
export interface SelfReport {
  readonly version: string;
  /** Fingerprints of the keys, the primary key first. */
  readonly keys: readonly string[];
  readonly healthScore: number;
  /** The number of events and queries that wait to be sent. */
  readonly queued: number;
  readonly faults: readonly Fault[];
  /** The members that failed and soon came back in the last 10 minutes. */
  readonly flaps: readonly { readonly name: string; readonly count: number }[];
  /** The members whose packets go over TCP. */
  readonly overTcp: readonly string[];
  readonly paths: readonly PathFacts[];
}

/** The facts about one member. */
export interface Examination {
  readonly name: string;
  /** From the asked agent to the member. Absent for the agent itself, and for a member that has left. */
  readonly path?: PathFacts;
  readonly report?: SelfReport;
  /** Why there is no report although TCP works. "older" includes HashiCorp Serf. Only "failed" is a fault. */
  readonly failure?: { readonly kind: "older" | "declined" | "failed"; readonly detail: string };
  /** The members that only the asked agent lists as alive, and those that only this member does. */
  readonly difference?: { readonly lacking: readonly string[]; readonly extra: readonly string[] };
}
