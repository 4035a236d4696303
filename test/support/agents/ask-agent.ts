/** Commands against an agent, run in the process of the test. */

import type { PluginInstanceView } from "../../../src/client/index.ts";
import { requirePeer } from "../peers/peers.ts";
import type { Agent } from "./agent.ts";
import { commandHere } from "./command-here.ts";
import type { CommandResult, Kind } from "./serf-command.ts";

/** The kind of agent that starts in the least time, for those that others only join or ask. */
export const fastest: Kind = requirePeer("serf") === undefined ? "ours" : "debian";

/** Runs a command against this agent. */
export function askAgent(
  { rpcAddress }: Pick<Agent, "rpcAddress">,
  ...[name = "", ...words]: readonly string[]
): Promise<CommandResult> {
  return commandHere([name, `-rpc-addr=${rpcAddress}`, ...words]);
}

/** Returns the plugin instances of an agent, as `serf plugin list` shows them. */
export async function pluginsOf(agent: Pick<Agent, "rpcAddress">): Promise<readonly PluginInstanceView[]> {
  const { stdout } = await askAgent(agent, "plugin", "list", "-format=json");
  return (JSON.parse(stdout) as { plugins: PluginInstanceView[] }).plugins;
}
