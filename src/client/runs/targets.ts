/** Finds the targets of a run. */

import { adviseWait, whyNotJoined } from "../../base/cluster/join-state.ts";
import { isProgram, listTag, serviceNamesIn } from "../../base/cluster/services.ts";
import { asWhole } from "../../base/cluster/whole-expression.ts";
import { SerfError } from "../../base/errors.ts";
import type { MemberRecord } from "../../rpc/commands.ts";
import type { AgentLink } from "../connection.ts";
import { membersWithInstances } from "../instances.ts";
import type { RunTargets } from "./types.ts";

/** Tags have 512 bytes, and keep a part free for verdicts and maintenance. Above this, a service may not have fitted. */
const roomyTagsLengthMax = 256;

/**
 * Whether a member has a service. It is "maybe" if the member is not alive, and its tags can hide the service. It is
 * "blank" if, in addition, none of its services is known. It is an error if a living member's list cannot be fetched.
 */
type HasService = boolean | "maybe" | "blank" | SerfError;

export interface Selected {
  /** Sorted, with web-2 before web-10. Members that leave or have left are not targets. */
  readonly nodes: readonly string[];
  /** The targets that are marked as failed. */
  readonly failed: ReadonlySet<string>;
  /** Why there is no target, or which name is missing among them. Otherwise empty. */
  readonly problem: string;
  /** The members that are left out, although they were named, have the service or may have it. */
  readonly notes: readonly string[];
  /** There is one target, and no other member is known to have its service. */
  readonly isAlone?: boolean;
  /** In addition, that target has the service already. */
  readonly isOnlyOwner?: boolean;
}

export interface FoundTargets extends Selected {
  /** The name of the local agent. */
  readonly self: string | undefined;
}

/**
 * Resolves to the targets of a run. Rejects with AGENT_ERROR for an invalid expression, and if the agent cannot know
 * the members yet.
 */
export async function findTargets(link: AgentLink, targets: RunTargets, isDeploy = false): Promise<FoundTargets> {
  const [self, selected] = await Promise.all([
    expectCluster(link, targets.nodes ?? [], isDeploy),
    select(link, targets, isDeploy ? "deploy" : "run"),
  ]);
  return { ...selected, self };
}

/**
 * A deploy also takes a member without the service if `nodes` spells out its name. A run also takes a failed member of
 * which no service is known. Without `kind`, neither applies.
 */
export async function select(
  link: AgentLink,
  { nodes = [], service, tags = {} }: RunTargets,
  kind?: "run" | "deploy",
): Promise<Selected> {
  const everyone = await match(link, "");
  const { absent, members } = await matchSelection(link, everyone, nodes, tags);
  const spelled = new Set(nodes.flatMap(namesIn));
  const has = service === undefined ? () => true : await serviceTest(link, everyone, service);
  const isTarget = (member: MemberRecord): boolean => {
    const answer = has(member);
    if (spelled.has(member.Name) && (kind === "deploy" || isInDoubt(answer))) return true;
    if (answer instanceof SerfError) throw answer;
    return answer === true || (answer === "blank" && kind === "run");
  };
  const targets = members.filter((one) => isPresent(one) && isTarget(one));
  const chosen = namesOf(targets);
  const others = service === undefined ? [] : members.filter(({ Name }) => !chosen.has(Name));
  const gone = namesOf(others.filter((one) => has(one) === true));
  const doubted = namesOf(others.filter((one) => isInDoubt(has(one))));
  const present = namesOf(everyone.filter(isPresent));
  const missing = absent.length > 0 ? absent : [...spelled].filter((name) => !isAmong(name, present));
  const what = missing.length > 0 ? ` the name ${missing.map((name) => JSON.stringify(name)).join(" or ")}` : "";
  const leftOut = chosen.size === 0 ? [] : [...spelled].filter((name) => present.has(name) && !chosen.has(name));
  const mayLackService = (one: MemberRecord) => has(one) === false || isInDoubt(has(one));
  const isAlone = chosen.size === 1 && everyone.every((one) => chosen.has(one.Name) || mayLackService(one));
  return {
    nodes: sortNaturally([...chosen]),
    failed: namesOf(targets.filter(({ Status }) => Status === "failed")),
    problem: chosen.size > 0 && missing.length === 0 ? "" : `No members match${what}. "serf members" lists them.`,
    notes: [
      ...leftOut.map((name) => `${name} was named, but is left out: it lacks the tags or the service.`),
      ...describeUnreached("because they have left", gone),
      ...describeUnreached(`and may have ${service}`, doubted),
    ],
    isAlone,
    isOnlyOwner: isAlone && has(targets[0]!) === true,
  };
}

/** Resolves to the members that match the names and the tags. `absent` has the names that match no possible target. */
async function matchSelection(
  link: AgentLink,
  everyone: readonly MemberRecord[],
  nodes: readonly string[],
  tags: NonNullable<RunTargets["tags"]>,
) {
  const byName = new Map(everyone.filter(isPresent).map((member) => [member.Name, [member]]));
  // A repeated run can name thousands of members, and the agent would compare each name with each member.
  const matchName = (name: string) =>
    isPlain(name) ? (byName.get(unescaped(name)) ?? []) : match(link, asWhole(name));
  const named = nodes.length > 0 ? await Promise.all(nodes.map(matchName)) : [everyone];
  // A mistyped name among several must not pass as a complete run.
  const absent = nodes.filter((_, index) => !named[index]?.some(isPresent));
  let members = absent.length > 0 ? [] : named.flat();
  for (const [tag, expressions] of Object.entries(tags)) {
    for (const expression of [expressions].flat()) {
      const tagged = namesOf(await match(link, "", { [tag]: asWhole(expression) }));
      members = members.filter(({ Name }) => tagged.has(Name));
    }
  }
  return { absent, members };
}

async function match(link: AgentLink, Name: string, Tags = {}): Promise<MemberRecord[]> {
  return (await link.call("members-filtered", { Name, Status: "", Tags })).Members;
}

function describeUnreached(why: string, names: ReadonlySet<string>): string[] {
  if (names.size === 0) return [];
  return [`Not reached, ${why}: ${sortNaturally([...names]).join(", ")}. Repeat this if they return.`];
}

function isPresent({ Status, Tags }: MemberRecord): boolean {
  return (Status === "alive" || Status === "failed") && !isProgram({ tags: Tags });
}

/** Only a living member can be asked for its list. If the list of another is unknown, the test judges by its tags. */
async function serviceTest(link: AgentLink, members: readonly MemberRecord[], service: string) {
  const hasLists = members.some(({ Tags }) => Object.hasOwn(Tags, listTag));
  const listed = new Map((hasLists ? await membersWithInstances(link) : []).map((one) => [one.name, one]));
  // Tags hide an instance at another address or without a port. The instances of one service are usually alike.
  const isHiddenElsewhere = [...listed.values()].some(
    ({ instances, tags }) =>
      instances?.some((one) => one.service === service) && !serviceNamesIn(tags).includes(service),
  );
  return ({ Name, Status, Tags }: MemberRecord): HasService => {
    const { instances, outdated } = listed.get(Name) ?? {};
    if (serviceNamesIn(Tags).includes(service) || instances?.some((one) => one.service === service)) return true;
    // No agent keeps the list of a member that has left.
    const isListUnknown = Status === "left" ? Object.hasOwn(Tags, listTag) : outdated !== undefined;
    if (!isListUnknown) return false;
    if (Status !== "alive") return judgeAbsent(Tags, instances !== undefined, isHiddenElsewhere);
    if (outdated === "" && instances !== undefined) return false;
    return new SerfError(
      "AGENT_ERROR",
      `cannot fetch the instances of ${Name}: ${outdated || "no answer in time"}. Run "serf doctor", or choose the members with -node`,
    );
  };
}

/** Judges a member that has failed or left, if its tags lack the service and its current list is unknown. */
function judgeAbsent(tags: MemberRecord["Tags"], hasFormerList: boolean, isHiddenElsewhere: boolean): HasService {
  if (serviceNamesIn(tags).length === 0) return hasFormerList ? "maybe" : "blank";
  return isHiddenElsewhere || JSON.stringify(tags).length > roomyTagsLengthMax ? "maybe" : false;
}

function isInDoubt(answer: HasService): boolean {
  return answer === "maybe" || answer === "blank";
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

/** A dot in `name` matches any character. */
function isAmong(name: string, names: ReadonlySet<string>): boolean {
  return names.has(name) || (name.includes(".") && [...names].some((other) => fits(other, name)));
}

function fits(name: string, dotted: string): boolean {
  return name.length === dotted.length && [...dotted].every((letter, at) => letter === "." || letter === name[at]);
}

/**
 * Returns the agent's name. Rejects if it has not met its cluster, because a run on itself alone would look complete.
 */
async function expectCluster(
  link: AgentLink,
  nodes: readonly string[],
  isDeploy: boolean,
): Promise<string | undefined> {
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
  if (isDeploy && stats["join"]?.["only_machine"] === "true") return name;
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

/** Sorts names so that web-2 comes before web-10, in every locale. */
export function sortNaturally(names: readonly string[]): string[] {
  const keyOf = (name: string) => `${name.replace(/\d+/g, (digits) => digits.padStart(20, "0"))}\0${name}`;
  const keyed = names.map((name) => ({ name, key: keyOf(name) }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ name }) => name);
}
