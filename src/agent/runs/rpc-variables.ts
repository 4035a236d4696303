/**
 * Leads `serf` in the script of a run to the agent that started it.
 *
 * `serf agent` reads the same variables as options, and prefers them to its files. A script that starts or restarts an
 * agent must not hand it the old address and key. So each variable has a copy, by which that agent knows to ignore it.
 */

import type { Environment } from "../config/environment.ts";

const copies = { SERF_RPC_ADDR: "SERF_RUN_RPC_ADDR", SERF_RPC_AUTH: "SERF_RUN_RPC_AUTH" } as const;
type Variable = keyof typeof copies;

/** Returns the variables to add to those that the script inherits. */
export function rpcVariables(address: string, authKey: string, inherited: Environment): Record<string, string> {
  const wanted: Record<Variable, string> = { SERF_RPC_ADDR: address, SERF_RPC_AUTH: authKey };
  const added = (Object.keys(copies) as Variable[])
    .filter((name) => wanted[name] !== (inherited[name] ?? ""))
    .flatMap((name) => [name, copies[name]].map((variable) => [variable, wanted[name]]));
  return Object.fromEntries(added);
}

/** Returns the names of the variables that a run has added, unless its script has changed them. */
export function addedByRun(environment: Environment): readonly string[] {
  return Object.entries(copies)
    .filter(([, copy]) => environment[copy] !== undefined)
    .flatMap(([name, copy]) => (environment[name] === environment[copy] ? [name, copy] : [copy]));
}
