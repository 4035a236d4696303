/** Finds the targets of a run. */

import { adviseWait, whyNotJoined } from "../../base/cluster/join-state.ts";
import { listTag, serviceNamesIn } from "../../base/cluster/services.ts";
import { asWhole } from "../../base/cluster/whole-expression.ts";
import { SerfError } from "../../base/errors.ts";
import type { MemberRecord } from "../../rpc/commands.ts";
import type { AgentLink } from "../connection.ts";
import { membersWithInstances } from "../instances.ts";
import type { RunTargets } from "./types.ts";

export interface Selected {
  /** Sorted, with web-2 before web-10. Members that leave or have left are not targets. */
  readonly nodes: readonly string[];
  /** The targets that are marked as failed. */
  readonly failed: ReadonlySet<string>;
  /** Why there is no target, or which name is missing among them. Otherwise empty. */
  readonly problem: string;
  /** The members that are left out, although they were named or have the service. */
  readonly notes: readonly string[];
  /** There is one target, and no other member has its service. */
  readonly isAlone?: boolean;
}

export interface FoundTargets extends Selected {
  /** The name of the local agent. */
  readonly self: string | undefined;
}

/** Rejects with AGENT_ERROR for an invalid expression, and if the agent cannot know the members yet. */
export async function findTargets(link: AgentLink, targets: RunTargets, isDeploy = false): Promise<FoundTargets> {
  const [self, selected] = await Promise.all([
    expectCluster(link, targets.nodes ?? []),
    select(link, targets, isDeploy),
  ]);
  return { ...selected, self };
}

/** A deploy also takes a member without the service if `nodes` spells out its name. */
export async function select(
  link: AgentLink,
  { nodes = [], service, tags = {} }: RunTargets,
  isDeploy = false,
): Promise<Selected> {
  const match = async (Name: string, Tags = {}): Promise<MemberRecord[]> =>
    (await link.call("members-filtered", { Name, Status: "", Tags })).Members;
  const everyone = await match("");
  const all = everyone.filter(isPresent);
  const byName = new Map(all.map((member) => [member.Name, [member]]));
  // A repeated run can name thousands of members, and the agent would compare each name with each member.
  const matchName = (name: string) => (isPlain(name) ? (byName.get(unescaped(name)) ?? []) : match(asWhole(name)));
  const named = nodes.length > 0 ? await Promise.all(nodes.map(matchName)) : [everyone];
  // A mistyped name among several must not pass as a complete run.
  const absent = nodes.filter((_, index) => !named[index]?.some(isPresent));
  let members = absent.length > 0 ? [] : named.flat();
  for (const [tag, expressions] of Object.entries(tags)) {
    for (const expression of [expressions].flat()) {
      const tagged = namesOf(await match("", { [tag]: asWhole(expression) }));
      members = members.filter(({ Name }) => tagged.has(Name));
    }
  }
  const spelled = new Set(nodes.flatMap(namesIn));
  const has = service === undefined ? () => true : await serviceTest(link, everyone, service);
  const gone = service === undefined ? [] : [...namesOf(members.filter((one) => !isPresent(one) && has(one)))];
  members = members.filter((one) => isPresent(one) && ((isDeploy && spelled.has(one.Name)) || known(has(one))));
  const chosen = namesOf(members);
  const listed = [...spelled];
  // A dot in a name matches any character.
  const isMember = (name: string) =>
    byName.has(name) || (name.includes(".") && all.some(({ Name }) => fits(Name, name)));
  const missing = absent.length > 0 ? absent : listed.filter((name) => !isMember(name));
  const what = missing.length > 0 ? ` the name ${missing.map((name) => JSON.stringify(name)).join(" or ")}` : "";
  const leftOut = chosen.size === 0 ? [] : listed.filter((name) => byName.has(name) && !chosen.has(name));
  return {
    nodes: sortNaturally([...chosen]),
    failed: namesOf(members.filter(({ Status }) => Status === "failed")),
    problem: chosen.size > 0 && missing.length === 0 ? "" : `No members match${what}. "serf members" lists them.`,
    notes: [
      ...leftOut.map((name) => `${name} was named, but is left out: it lacks the tags or the service.`),
      ...(gone.length > 0
        ? [`Not reached, because they have left: ${sortNaturally(gone).join(", ")}. Repeat this if they return.`]
        : []),
    ],
    isAlone: chosen.size === 1 && everyone.every((one) => chosen.has(one.Name) || has(one) === false),
  };
}

function isPresent({ Status }: MemberRecord): boolean {
  return Status === "alive" || Status === "failed";
}

/** A member whose list is unknown may have the service. The test returns true if it has failed, and an error if it is alive. */
async function serviceTest(link: AgentLink, members: readonly MemberRecord[], service: string) {
  const hasLists = members.some(({ Tags }) => Object.hasOwn(Tags, listTag));
  const listed = new Map((hasLists ? await membersWithInstances(link) : []).map((one) => [one.name, one]));
  return ({ Name, Status, Tags }: MemberRecord): boolean | SerfError => {
    const { instances, outdated } = listed.get(Name) ?? {};
    const shown = serviceNamesIn(Tags);
    if (shown.includes(service) || instances?.some((one) => one.service === service)) return true;
    // Nobody keeps the list of a member that has left.
    if (Status === "left") return shown.length === 0 && Object.hasOwn(Tags, listTag);
    if (Status !== "alive") return outdated !== undefined;
    if (outdated === undefined || (outdated === "" && instances !== undefined)) return false;
    return new SerfError(
      "AGENT_ERROR",
      `cannot fetch the instances of ${Name}: ${outdated || "no answer in time"}. Run "serf doctor", or choose the members with -node`,
    );
  };
}

function known(answer: boolean | SerfError): boolean {
  if (answer instanceof SerfError) throw answer;
  return answer;
}

function isPlain(expression: string): boolean {
  return /^([\w-]|\\\.)+$/.test(expression);
}

function unescaped(expression: string): string {
  return expression.replaceAll("\\", "");
}

/** The names that an expression such as "web-1|web-2" spells out. */
function namesIn(expression: string): string[] {
  const choices = expression.replace(/^\(([^()]*)\)$/, "$1").split("|");
  return choices.every((choice) => /^(\\?\.|[\w-])+$/.test(choice)) ? choices.map(unescaped) : [];
}

function fits(name: string, dotted: string): boolean {
  return name.length === dotted.length && [...dotted].every((letter, at) => letter === "." || letter === name[at]);
}

/** An agent that has not met its cluster lists only itself, and a run on that list would look complete. Returns its name. */
async function expectCluster(link: AgentLink, nodes: readonly string[]): Promise<string | undefined> {
  const stats = await link.call("stats", undefined);
  const name = stats["agent"]?.["name"];
  // A run on this node needs no cluster. But with two nodes of one name, it would not reach the one that the members use.
  const unlisted = whyNotJoined({ serf: stats["serf"] });
  if (unlisted !== undefined)
    throw new SerfError("AGENT_ERROR", `the agent ${unlisted}. Run "serf wait -joined" first`);
  if (nodes.length === 1 && nodes[0] === name) return name;
  const alone = `or run on this node alone with -node=${name}`;
  const why = whyNotJoined(stats);
  if (why !== undefined) throw new SerfError("AGENT_ERROR", `the agent ${why}. ${adviseWait(stats)}, ${alone}`);
  // Members before 0.4.0, and those behind a partition, take longer to find a restarted seed than it waits for them.
  if (stats["join"]?.["state"] === "first")
    throw new SerfError(
      "AGENT_ERROR",
      `the agent is the only seed, and has met no member. Run "serf wait -members=2" first, ${alone}`,
    );
  return name;
}

function namesOf(members: readonly MemberRecord[]): Set<string> {
  return new Set(members.map(({ Name }) => Name));
}

/** The order does not depend on the locale. */
export function sortNaturally(names: readonly string[]): string[] {
  const keyOf = (name: string) => `${name.replace(/\d+/g, (digits) => digits.padStart(20, "0"))}\0${name}`;
  const keyed = names.map((name) => ({ name, key: keyOf(name) }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ name }) => name);
}
