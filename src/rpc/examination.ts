/** The facts that the RPC command `examine` collects for `serf doctor`. They are sent as JSON. */

import type { Checked, pathFacts, seedList, selfReport, surroundings } from "./member-reports.ts";

/** The limit on members in one request. The agent examines them at the same time. */
export const examinedMax = 100;

export type PathFacts = Checked<typeof pathFacts>;
export type TcpResult = PathFacts["tcp"];
export type SeedList = Checked<typeof seedList>;
export type Surroundings = Checked<typeof surroundings>;
export type NamedAddress = Surroundings["failed"][number];
export type SelfReport = Checked<typeof selfReport>;
export type Fault = SelfReport["faults"][number];

/**
 * What is at an address that closes connections without an answer.
 * - `node`: a node with the same keys and label. `name` is empty if it advertises another address.
 * - `hangs-up`: it closes before it has got a byte, so no label can be the reason.
 */
export type Occupant = { readonly kind: "node"; readonly name: string } | { readonly kind: "hangs-up" };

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
