import { isOnlySeedSearching, notJoinedText, whyNotJoined } from "../base/cluster/join-state.ts";
import type { SerfClient } from "../client/client.ts";
import type { AgentMember } from "../rpc/agent-member.ts";
import type { AgentStats } from "../rpc/views.ts";
import { isAvailable, servicesOf } from "../services/instances.ts";
import { findMembers } from "./commands/members.ts";
import { groupTagFilters } from "./tags.ts";

/** The flags of `serf wait`. */
export interface WaitConditions {
  readonly joined: boolean;
  readonly members: number;
  readonly name: string;
  readonly noPrograms?: boolean;
  readonly tags: readonly string[];
  readonly service?: string;
}

/** Asks the agent, and returns a line for each condition that does not hold. */
export async function findUnmetConditions(client: SerfClient, conditions: WaitConditions): Promise<readonly string[]> {
  const { joined, members, name, noPrograms = false, service = "", tags } = conditions;
  const filters = [name && `name ${name}`, ...tags, service && `an available service ${service}`].filter(Boolean);
  const wanted = Math.max(members, Math.min(1, filters.length));
  const missing: string[] = [];
  if (wanted > 0) {
    const filter = { name, noPrograms, status: "alive", instances: service !== "" };
    const found = await findMembers(client, filter, groupTagFilters(tags));
    const serves = (member: AgentMember) =>
      servicesOf(member).some((one) => one.service === service && isAvailable(one));
    const { length } = service === "" ? found : found.filter(serves);
    const which = filters.length === 0 ? "" : ` with ${filters.join(" and ")}`;
    const note = noPrograms ? ", not counting programs" : "";
    if (length < wanted) missing.push(`${length} of ${wanted} members${which} are alive${note}`);
  }
  // Read the statistics after the member list, so that they include any join that has added members to the list.
  const stats = await client.stats();
  const unlisted = (joined || wanted > 0) && whyNotJoined({ serf: stats["serf"] });
  const why = joined && !isOnlySeedSearching(stats) ? (whyNotJoined(stats) ?? whyAlone(stats)) : unlisted;
  return why ? [`the agent ${why}`, ...missing] : missing;
}

/** HashiCorp Serf does not report its join state. Its agent counts as not joined while it knows no other member. */
function whyAlone({ join, serf }: AgentStats): string | undefined {
  return join === undefined && !(Number(serf?.["members"]) > 1) ? notJoinedText() : undefined;
}
