/** The verdict on a trial, after all agents have agreed. */

import type { Kind } from "../support/agents/serf-command.ts";
import type { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";

interface SettledCluster {
  readonly machines: readonly Pick<Machine, "name" | "unexpectedExit" | "describe">[];
  readonly ledger: Ledger;
  /** The members that were cut off, stopped, killed or moved. */
  readonly hit: ReadonlySet<string>;
}

export function findBrokenPromises(cluster: SettledCluster): string[] {
  const { machines, ledger } = cluster;
  const problems = machines
    .filter(({ unexpectedExit }) => unexpectedExit !== undefined)
    .map((machine) => `${machine.name} has ended by itself\n${machine.describe()}`);
  if (ledger.twice.ours > 0) problems.push(`serf-ts agents reported ${ledger.twice.ours} events twice`);
  const lost = lostBetweenOurs(cluster);
  if (lost > 0) problems.push(`${lost} deliveries between sound serf-ts agents are missing`);
  return problems;
}

/** The number of missing deliveries whose sender and receiver are serf-ts agents that no fault has hit. */
export function lostBetweenOurs({ ledger, hit }: SettledCluster): number {
  const isSound = (name: string, kind: Kind) => kind === "ours" && !hit.has(name);
  return ledger.countAt(isSound, isSound).lost;
}
