/**
 * The variables that lead the command `serf` in the script of a run to the agent that started it.
 *
 * They are not SERF_RPC_ADDR and SERF_RPC_AUTH, because `serf agent` reads those as options. A script that restarts its
 * agent would keep the old address against the new configuration, perhaps one that is open to the network.
 */

type Environment = Readonly<Record<string, string | undefined>>;

const names = ["SERF_RUN_RPC_ADDR", "SERF_RUN_RPC_AUTH", "SERF_RUN_INHERITED_ADDR"] as const;

/** Returns the variables to add to those that the script inherits. */
export function runVariables(
  address: string,
  authKey: string,
  inherited: Environment,
): Record<(typeof names)[number], string> {
  return {
    SERF_RUN_RPC_ADDR: address,
    SERF_RUN_RPC_AUTH: authKey,
    SERF_RUN_INHERITED_ADDR: inherited["SERF_RPC_ADDR"] ?? "",
  };
}

/** The address without -rpc-addr, or "". In a run, SERF_RPC_ADDR counts only if the script has changed it. */
export function addressIn(environment: Environment): string {
  const { SERF_RPC_ADDR: given = "", SERF_RUN_RPC_ADDR: ofRun, SERF_RUN_INHERITED_ADDR: inherited } = environment;
  return (given === inherited ? ofRun : given) || "";
}

/** The key for a command without -rpc-auth. That of a run goes only to its agent. */
export function keyIn(environment: Environment, address: string): string {
  const { SERF_RPC_AUTH: given, SERF_RUN_RPC_ADDR: ofRun, SERF_RUN_RPC_AUTH: key } = environment;
  return given || (address === ofRun && key) || "";
}

/** An agent that a run has started does not pass them on to its own scripts. */
export function removeRunVariables(environment: Record<string, string | undefined>): void {
  for (const name of [...names, "SERF_RUN_TOKEN"]) delete environment[name];
}
