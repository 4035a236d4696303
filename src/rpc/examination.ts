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
  /** If UDP works: the result of a series of small pings. Late answers do not count as lost. */
  readonly loss?: { readonly sent: number; readonly lost: number };
}

/**
 * What is at an address that closes connections without an answer.
 * - `node`: a node with the same keys and label. `name` is empty if it advertises another address.
 * - `hangs-up`: it closes before it has got a byte, so no label can be the reason.
 */
export type Occupant = { readonly kind: "node"; readonly name: string } | { readonly kind: "hangs-up" };

/** The live members in the list of a seed whose address no live member advertises. */
export interface SeedList {
  readonly address: string;
  /** The number of those that the member with this seed also lists. Absent if the seed's list was not read. */
  readonly shared?: number;
  /** The names of the others, at most `namesMax`. */
  readonly others: readonly string[];
}

/** The limit on the names in one list of a report. */
export const namesMax = 100;

export interface NamedAddress {
  readonly name: string;
  /** "10.0.0.1:7946" */
  readonly address: string;
}

/** What an agent knows of its network, and of nodes that are not live members. */
export interface Surroundings {
  /** The addresses of seeds that answer, although no live member advertises them. */
  readonly outsideSeeds: readonly string[];
  /** Whether one of its seeds is a live member. */
  readonly hasMemberSeed: boolean;
  readonly failed: readonly NamedAddress[];
  /** The members from before its start of which it has not heard since. */
  readonly unmet: readonly NamedAddress[];
  /** It was in a cluster before its start, has met no member since, and looks for none. */
  readonly isLeftAlone: boolean;
  /** Why its machine has no network, if it can see that. */
  readonly offline?: string;
  /** Another address of its machine: the advertised one is not on the route to the members, or is not stable. */
  readonly betterAddress?: {
    readonly address: string;
    readonly reason: "route" | "stable";
    /** The operator has chosen the advertised address. */
    readonly isConfigured: boolean;
  };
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
  /** Absent if the member or the asked agent runs serf-ts 0.3.0. */
  readonly surroundings?: Surroundings;
}

/** The facts about one member. */
export interface Examination {
  readonly name: string;
  /** From the asked agent to the member. Absent for the agent itself, and for a member that has left. */
  readonly path?: PathFacts;
  /** If the connection was closed, and further tests have shown more. */
  readonly occupant?: Occupant;
  readonly report?: SelfReport;
  /** For its `outsideSeeds`, except those that another member has examined. */
  readonly seeds?: readonly SeedList[];
  /** Why there is no report although TCP works. "older" includes HashiCorp Serf. Only "failed" is a fault. */
  readonly failure?: { readonly kind: "older" | "declined" | "failed"; readonly detail: string };
  /** The members that only the asked agent lists as alive, and those that only this member does. */
  readonly difference?: { readonly lacking: readonly string[]; readonly extra: readonly string[] };
}
