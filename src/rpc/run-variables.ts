/**
 * The variables that lead `serf` in the script of a run to the agent that started it.
 *
 * A script may also start an agent, or talk to another one. So the key is not in SERF_RPC_AUTH, which both would take
 * as theirs. And the address has a copy, by which a new agent knows that no operator has set it.
 */

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the variables to add to those that the script inherits. */
export function runVariables(address: string, authKey: string, inherited: Environment): Record<string, string> {
  const isInherited = inherited["SERF_RPC_ADDR"] === address;
  return {
    SERF_RPC_ADDR: address,
    ...(!isInherited && { SERF_RUN_DEFAULT_ADDR: address }),
    ...(authKey !== "" && { SERF_RUN_RPC_KEY: `${authKey}@${address}` }),
  };
}

/** Returns the key of the run's agent if that is at `address`, and otherwise an empty string. */
export function keyFromRun({ SERF_RUN_RPC_KEY: given = "" }: Environment, address: string): string {
  return given.endsWith(`@${address}`) ? given.slice(0, -address.length - 1) : "";
}

/** Whether SERF_RPC_ADDR is what a run has set. A new agent then prefers the address in its files. */
export function isAddressFromRun({ SERF_RPC_ADDR: address, SERF_RUN_DEFAULT_ADDR: copy }: Environment): boolean {
  return address !== undefined && address === copy;
}

/** A new agent does not pass them on to its own scripts. */
export function removeRunVariables(environment: Record<string, string | undefined>): void {
  if (isAddressFromRun(environment)) delete environment["SERF_RPC_ADDR"];
  delete environment["SERF_RUN_DEFAULT_ADDR"];
  delete environment["SERF_RUN_RPC_KEY"];
}
