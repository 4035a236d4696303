import { setTimeout as sleep } from "node:timers/promises";
import type { Agent } from "../../agent/agent.ts";

/** The agent's own plugins get the tag within this time, and save it with their members. */
const pluginsMs = 100;

/**
 * Tells the members that this node is back in a moment. It leaves instead if its services end with it.
 *
 * The unit restarts by SIGTERM with an option, not by another signal. During an upgrade, the new unit signals the old
 * agent, which must still stop its plugins in order.
 */
export async function prepareRestart(agent: Agent, endsServices: boolean): Promise<void> {
  if (endsServices) await agent.leaveCluster();
  else await Promise.all([agent.ownTags.instances.announceRestart(), sleep(pluginsMs)]);
}
