import { isLooking, notJoinedText } from "../base/join-state.ts";
import { escapeUnprintable } from "../base/unprintable.ts";
import type { SerfClient } from "../client/client.ts";
import type { Terminal } from "./command.ts";

/** For a request for all members: warns if the agent still looks for its cluster, and resolves to whether it does. */
export async function warnIfNotJoined(
  client: SerfClient,
  terminal: Terminal,
  statsFailed: (error: unknown) => undefined = () => undefined,
): Promise<boolean> {
  // By default, a failure is ignored: the handlers of an event may have stopped the agent.
  const join = (await client.stats().catch(statsFailed))?.["join"];
  if (!isLooking(join?.["state"])) return false;
  const text = escapeUnprintable(notJoinedText(join?.["last_failure"]));
  terminal.printError(`Warning: No other member was reached. The agent ${text}.`);
  return true;
}
