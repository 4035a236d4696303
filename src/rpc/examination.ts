/** The facts that the RPC command `examine` collects for `serf doctor`. They are sent as JSON. */

import type { Checked, pathFacts, seedList, selfReport, surroundings } from "./member-reports.ts";

/** The limit on members in one request. The agent examines all members of a request at the same time. */
export const examinedMax = 100;

export type PathFacts = Checked<typeof pathFacts>;
export type TcpResult = PathFacts["tcp"];
export type SeedList = Checked<typeof seedList>;
export type Surroundings = Checked<typeof surroundings>;
export type NamedAddress = Surroundings["failed"][number];
export type SelfReport = Checked<typeof selfReport>;
export type Fault = SelfReport["faults"][number];

/**
 * What listens at a member's address, if connections to it are closed without an answer.
 * - `node`: another node, with the same keys and cluster label. `name` is empty if it advertises another address.
 * - `hangs-up`: a listener that closes before it has received a byte, so a wrong cluster label cannot be the cause.
 */
export type Occupant = { readonly kind: "node"; readonly name: string } | { readonly kind: "hangs-up" };

/** The facts about one member. */
export interface Examination {
  readonly name: string;
  /** The network tests from the asked agent to the member. Absent for the agent itself and members that have left. */
  readonly path?: PathFacts;
  /** The listener at the member's address, if it closed the TCP connection and further tests have identified it. */
  readonly occupant?: Occupant;
  readonly report?: SelfReport;
  /** The member lists of this member's `outsideSeeds`, except for seeds that another member has examined. */
  readonly seeds?: readonly SeedList[];
  /** Why there is no report although TCP works. "older" includes HashiCorp Serf. Only "failed" is a fault. */
  readonly failure?: { readonly kind: "older" | "declined" | "failed"; readonly detail: string };
  /** The members that only one side lists as alive: only the asked agent (`lacking`), or only this member (`extra`). */
  readonly difference?: { readonly lacking: readonly string[]; readonly extra: readonly string[] };
}
