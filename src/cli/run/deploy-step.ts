/** The shared part of `serf cutover` and `serf compose-deploy`, which only the script of a deploy can call. */

import { messageOf, SerfError } from "../../base/errors.ts";
import type { ResolvedOptions } from "../../base/options/options.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { SerfClient } from "../../client/client.ts";
import { CutoverCoordinator } from "../../client/runs/cutover-coordinator.ts";
import type { DeployScript } from "../../compose/deploy-script.ts";
import type { Terminal } from "../command.ts";
import type { rpcOptions } from "../rpc-options.ts";
import { withAgent } from "../with-agent.ts";

/** The command waits a minute for an agent that restarts, as the caller of the deploy does. */
const reconnect = { delayMaxMs: 500, callWaitMs: 60_000 };

/**
 * Runs a command inside the script of a deploy, and resolves to its exit code. Messages go to standard error, because
 * the script reads IDs from standard output.
 */
export async function runAsDeployStep(
  name: string,
  options: ResolvedOptions<typeof rpcOptions>,
  terminal: Terminal,
  use: (script: DeployScript, client: SerfClient) => Promise<number>,
): Promise<number> {
  const { SERF_RUN_ID: id = "", SERF_RUN_SERVICE: service = "", SERF_RUN_TOKEN: token = "" } = terminal.environment;
  const say = (line: string) => terminal.printError(escapeUnprintable(line));
  if (id === "" || service === "") {
    say(`serf ${name} works only in the script of "serf deploy". Behind sudo, keep the variables SERF_RUN_*.`);
    return 1;
  }
  const stop = new AbortController();
  terminal.onTerminate?.(() => stop.abort("the script is being stopped"));
  const { signal } = stop;
  const quiet = { ...terminal, print: terminal.printError };
  const perform: Parameters<typeof withAgent>[3] = (client) => {
    const { agentLink } = client;
    const cutover = (options = {}) => new CutoverCoordinator(agentLink, { id, token, say, signal, ...options });
    return use({ service, signal, say, cutover }, client).catch((error: unknown) => {
      const isAgentLost = error instanceof SerfError && error.code === "CONNECTION_CLOSED";
      say(`Error: ${isAgentLost ? "the connection to the agent was lost" : messageOf(error)}`);
      return 1;
    });
  };
  return withAgent(options, quiet, "Error", perform, reconnect);
}
