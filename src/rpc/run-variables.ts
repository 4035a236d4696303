/**
 * The environment variables with which `serf` commands in a run's script reach the agent that started the script.
 *
 * They are not SERF_RPC_ADDR and SERF_RPC_AUTH, because `serf agent` reads those as options. A script that restarts its
 * agent would override the new configuration with the old address, which may be open to the network.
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

/**
 * Returns the RPC address for a command without -rpc-addr, or "". In a run's script, that is the address of the run's
 * agent, unless the script has changed SERF_RPC_ADDR.
 */
export function addressIn(environment: Environment): string {
  const { SERF_RPC_ADDR: given = "", SERF_RUN_RPC_ADDR: ofRun, SERF_RUN_INHERITED_ADDR: inherited } = environment;
  return (given === inherited ? ofRun : given) || "";
}

/** Returns the auth key for a command without -rpc-auth. A run's key is sent only to the run's agent. */
export function keyIn(environment: Environment, address: string): string {
  const { SERF_RPC_AUTH: given, SERF_RUN_RPC_ADDR: ofRun, SERF_RUN_RPC_AUTH: key } = environment;
  return given || (address === ofRun && key) || "";
}

/** An agent calls this at its start. If a run's script started it, its own scripts must not inherit these variables. */
export function removeRunVariables(environment: Record<string, string | undefined>): void {
  for (const name of [...names, "SERF_RUN_TOKEN"]) delete environment[name];
}
