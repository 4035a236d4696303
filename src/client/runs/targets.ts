/** Finds the targets of a run. */

import { SerfError } from "../../base/errors.ts";
import { whyNotJoined } from "../../base/join-state.ts";
import type { MemberRecord } from "../../rpc/commands.ts";
import type { AgentLink } from "../connection.ts";
import type { RunTargets } from "./types.ts";

export interface FoundTargets {
  /** Sorted, with web-2 before web-10. Members that leave or have left are not targets. */
  readonly nodes: readonly string[];
  /** The targets that are marked as failed. */
  readonly failed: ReadonlySet<string>;
  /** Why there is no target. Otherwise empty. */
  readonly problem: string;
}

/** Rejects with AGENT_ERROR for an invalid expression, and if the agent cannot know the members yet. */
export async function findTargets(link: AgentLink, { nodes = [], tags = {} }: RunTargets): Promise<FoundTargets> {
  await expectCluster(link, nodes);
  const match = async (Name: string, Tags = {}): Promise<MemberRecord[]> =>
    (await link.call("members-filtered", { Name, Status: "(alive|failed)", Tags })).Members;
  const all = await match("");
  const byName = new Map(all.map((member) => [member.Name, [member]]));
  // A repeated run can name thousands of members, and the agent would compare each name with each member.
  const matchName = (name: string) =>
    /^([\w-]|\\\.)+$/.test(name) ? (byName.get(name.replaceAll("\\", "")) ?? []) : match(asWhole(name));
  const named = nodes.length > 0 ? await Promise.all(nodes.map(matchName)) : [all];
  // A mistyped name among several must not pass as a complete run.
  const absent = nodes.filter((_, index) => named[index]?.length === 0).map((name) => JSON.stringify(name));
  let members = absent.length > 0 ? [] : named.flat();
  for (const [tag, expressions] of Object.entries(tags)) {
    for (const expression of [expressions].flat()) {
      const tagged = namesOf(await match("", { [tag]: asWhole(expression) }));
      members = members.filter(({ Name }) => tagged.has(Name));
    }
  }
  const what = absent.length > 0 ? ` the name ${absent.join(" or ")}` : "";
  return {
    nodes: sortNaturally([...namesOf(members)]),
    failed: namesOf(members.filter(({ Status }) => Status === "failed")),
    problem: members.length > 0 ? "" : `No members match${what}. "serf members" lists them.`,
  };
}

/** An agent that has not met its cluster lists only itself, and a run on that list would look complete. */
async function expectCluster(link: AgentLink, nodes: readonly string[]): Promise<void> {
  const stats = await link.call("stats", undefined);
  const name = stats["agent"]?.["name"];
  // A run on this node needs no cluster. But with two nodes of one name, it would not reach the one that the members use.
  const unlisted = whyNotJoined({ serf: stats["serf"] });
  const why = nodes.length === 1 && nodes[0] === name ? unlisted : whyNotJoined(stats);
  if (why === undefined) return;
  const alone = unlisted === undefined ? `, or run on this node alone with -node=${name}` : "";
  throw new SerfError("AGENT_ERROR", `the agent ${why}. Run "serf wait -joined" first${alone}`);
}

/** The agent only adds anchors, so "web-1|web-2" would also select web-10. */
export function asWhole(expression: string): string {
  return expression.includes("|") ? `(${expression})` : expression;
}

function namesOf(members: readonly MemberRecord[]): Set<string> {
  return new Set(members.map(({ Name }) => Name));
}

/** The order does not depend on the locale. */
function sortNaturally(names: readonly string[]): string[] {
  const keyOf = (name: string) => `${name.replace(/\d+/g, (digits) => digits.padStart(20, "0"))}\0${name}`;
  const keyed = names.map((name) => ({ name, key: keyOf(name) }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ name }) => name);
}
