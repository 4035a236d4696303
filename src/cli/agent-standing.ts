/** For commands whose result holds only if the agent may act for its cluster. */

import { type AgentStanding, whyNotJoined } from "../base/cluster/join-state.ts";
import { escapeUnprintable } from "../base/text/unprintable.ts";
import { type StandingWait, waitUntilAgentMayAct } from "../client/agent-standing.ts";
import type { SerfClient } from "../client/client.ts";
import type { AgentStats } from "../rpc/views.ts";
import type { Terminal } from "./command.ts";

export function printingWait(terminal: Terminal): StandingWait {
  return { onWait: (reason) => terminal.printError(escapeUnprintable(`Waiting: ${reason}`)) };
}

/** If `stats` shows that the agent seeks its cluster, waits until it may act. Names the members that it misses. */
export async function awaitStanding(client: SerfClient, stats: AgentStats, terminal: Terminal): Promise<AgentStanding> {
  if (whyNotJoined(stats) === undefined) return {};
  const standing = await waitUntilAgentMayAct(client, printingWait(terminal));
  if (standing.note) terminal.printError(escapeUnprintable(standing.note));
  return standing;
}
