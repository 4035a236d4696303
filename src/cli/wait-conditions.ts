import { isLooking } from "../base/join-state.ts";
import type { SerfClient } from "../client/client.ts";
import type { AgentStats } from "../rpc/views.ts";
import { findMembers } from "./commands/members.ts";
import { separateTags } from "./tags.ts";

/** The flags of `serf wait`. */
export interface WaitConditions {
  readonly joined: boolean;
  readonly members: number;
  readonly name: string;
  readonly tags: readonly string[];
}

/** Asks the agent, and returns a line for each condition that does not hold. */
export async function findMissing(client: SerfClient, conditions: WaitConditions): Promise<readonly string[]> {
  const { joined, members, name, tags } = conditions;
  const filters = name === "" ? tags : [`name ${name}`, ...tags];
  const wanted = Math.max(members, Math.min(1, filters.length));
  const missing: string[] = [];
  if (wanted > 0) {
    const { length } = await findMembers(client, { name, status: "alive" }, separateTags(tags));
    const which = filters.length === 0 ? "" : ` with ${filters.join(" and ")}`;
    if (length < wanted) missing.push(`${length} of ${wanted} members${which} are alive`);
  }
  // After the list, so that a join which has filled the list shows here too.
  const stats = await client.stats();
  const holder = stats["serf"]?.["name_held_by"];
  if (holder !== undefined && (joined || wanted > 0)) missing.push(`the cluster lists the agent's name at ${holder}`);
  return joined ? [...describeSearch(stats), ...missing] : missing;
}

function describeSearch({ join, serf }: AgentStats): readonly string[] {
  const unmet = "the agent has not met its cluster";
  // HashiCorp's agents and older ones do not report their join.
  if (join === undefined) return Number(serf?.["members"]) > 1 ? [] : [unmet];
  if (!isLooking(join["state"])) return [];
  return [join["last_failure"] ? `${unmet} (${join["last_failure"]})` : unmet];
}
