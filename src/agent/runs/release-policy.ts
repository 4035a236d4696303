/** Decides whether a release may take this agent's instances out of pools, and start its scripts. */

import type { ReleasePolicy } from "../../services/releases/own-releases.ts";
import type { AgentConfig } from "../config/config.ts";

/**
 * Releases are not signed, so one handler with `signers` is enough to ignore them. Without a data directory, the agent
 * would forget at each restart which release it has.
 */
export function releasePolicyOf({ dataDir, eventScripts }: AgentConfig): ReleasePolicy {
  const handlers = eventScripts.filter(({ filter }) => filter.event === "run");
  const follows = dataDir !== "" && handlers.length > 0 && handlers.every(({ signers }) => signers === undefined);
  const catchUp = follows ? handlers.flatMap(({ catchUp, filter }) => (catchUp ? filter.name : [])) : [];
  return { follows, catchUp: [...new Set(catchUp)] };
}
