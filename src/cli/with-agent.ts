import { messageOf } from "../base/errors.ts";
import type { ResolvedOptions } from "../base/options.ts";
import type { SerfClient } from "../client/client.ts";
import { connectSerf } from "../client/connect.ts";
import type { ReconnectOptions } from "../client/options.ts";
import { addressIn, keyIn } from "../rpc/run-variables.ts";
import { fail } from "./advice.ts";
import type { Terminal } from "./command.ts";
import type { rpcOptions } from "./rpc-options.ts";

/** A failed request whose message is complete. */
class CallFailed extends Error {}

/** For a command with several requests: gives the error of one of them its own prefix. */
export function failed(failing: string): (error: unknown) => never {
  return (error) => {
    throw new CallFailed(`${failing}: ${messageOf(error)}`, { cause: error });
  };
}

/** Returns the address of the agent from the flag, the environment or the default. */
export function agentAddress({ rpcAddress }: ResolvedOptions<typeof rpcOptions>, { environment }: Terminal): string {
  return rpcAddress || addressIn(environment);
}

/** Returns the agent's key from the flag, the environment or the run that has started this command. */
export function agentKey(options: ResolvedOptions<typeof rpcOptions>, terminal: Terminal): string {
  return options.rpcAuthKey || keyIn(terminal.environment, agentAddress(options, terminal));
}

/**
 * Connects to the agent, calls `use` and disconnects. Resolves to the exit code of `use`. If a request fails, prints
 * the error with the prefix `failing`, such as "Error sending event", and resolves to 1. `reconnect` is for commands
 * that outlive a restart of the agent.
 */
export async function withAgent(
  options: ResolvedOptions<typeof rpcOptions>,
  terminal: Terminal,
  failing: string,
  use: (client: SerfClient) => Promise<number>,
  reconnect: boolean | ReconnectOptions = false,
): Promise<number> {
  let client: SerfClient;
  try {
    client = await connectSerf({
      address: agentAddress(options, terminal),
      authKey: agentKey(options, terminal),
      reconnect,
    });
  } catch (error) {
    return fail(`Error connecting to Serf agent: ${messageOf(error)}`, terminal);
  }
  try {
    return await use(client);
  } catch (error) {
    return fail(error instanceof CallFailed ? error.message : `${failing}: ${messageOf(error)}`, terminal);
  } finally {
    client.close();
  }
}
