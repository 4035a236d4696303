/** Finds the targets of a run. */

import { standingForRun, standingOf, whyNotJoined } from "../../base/cluster/join-state.ts";
import { isProgram, listTag, serviceNamesIn } from "../../base/cluster/services.ts";
import { groupAlternatives } from "../../base/cluster/whole-expression.ts";
import { SerfError } from "../../base/errors.ts";
import type { AgentMember } from "../../rpc/agent-member.ts";
import type { MemberRecord } from "../../rpc/commands.ts";
import { type StandingWait, waitUntilAgentMayAct } from "../agent-standing.ts";
import type { AgentLink } from "../connection.ts";
import { fetchMembersWithInstances } from "../instances.ts";
import type { RunTargets } from "./types.ts";

/**
 * Tags up to this length are assumed to list all services of their member. Longer tags may have had no room for one:
 * the limit is 512 bytes, some of which are reserved for check results and maintenance.
 */
const completeTagsLengthMax = 256;

/**
 * Whether a member has a service. Besides true and false:
 * - "maybe": the member is not alive, so its instances cannot be fetched. Its tags lack the service, but may be
 *   incomplete.
 * - "blank": as "maybe", and neither its tags nor an earlier list of its instances show any service.
 * - An error: the member is alive, but its list of instances cannot be fetched.
 */
type HasService = boolean | "maybe" | "blank" | SerfError;

export interface Selection {
  /** The targets' names, sorted with web-2 before web-10. Members that are leaving or have left are not targets. */
  readonly nodes: readonly string[];
  /** The targets that are marked as failed. */
  readonly failed: ReadonlySet<string>;
  /** The message if no member matches, or if a given name matches no member. Otherwise empty. */
  readonly problem: string;
  /** Sentences about members that are not targets, although they were named or may have the selected service. */
  readonly notes: readonly string[];
  /** The members that match and may have the service, but have left or cannot be asked. `notes` describes them. */
  readonly unreached?: readonly string[];
  /** Those of `unreached` that are known to have the service, and have left. */
  readonly departed?: readonly string[];
  /** All members with their instances, and for a deploy with their releases. Empty if no member has a list. */
  readonly listed?: readonly AgentMember[];
  /** There is exactly one target, and no other member is known to have the selected service. */
  readonly isAlone?: boolean;
  /** `isAlone` is true, and the one target already has the service. */
  readonly isOnlyOwner?: boolean;
}

export interface FoundTargets extends Selection {
  /** The name of the local agent. */
  readonly self: string | undefined;
  /** The members that match, but that a deploy leaves out while they catch up. */
  readonly catchingUp?: readonly string[];
}

/** "records" reads or cancels runs that exist already. Only a deploy waits for its agent. */
type Purpose = { readonly kind: "run" | "records" } | ({ readonly kind: "deploy" } & StandingWait);

/**
 * Resolves to the targets of a run. Rejects with AGENT_ERROR for an invalid expression, and if the agent cannot know
 * the members yet.
 */
export async function findTargets(link: AgentLink, targets: RunTargets, purpose: Purpose): Promise<FoundTargets> {
  const { note, self } = await requireJoinedAgent(link, targets.nodes ?? [], purpose);
  const selected = await selectMembers(link, targets, purpose.kind === "deploy" ? "deploy" : "run");
  return { ...selected, notes: [...selected.notes, ...(note ? [note] : [])], self };
}

/**
 * Resolves to the members that match the selection. With the `kind` "deploy", a member without the service is also a
 * target if `nodes` has its exact name. With "run", a failed member is also a target if none of its services is known.
 */
export async function selectMembers(
  link: AgentLink,
  { nodes = [], service, tags = {} }: RunTargets,
  kind?: "run" | "deploy",
): Promise<Selection> {
  const everyone = await fetchMatchingMembers(link, "");
  const { absent, members } = await matchSelection(link, everyone, nodes, tags);
  const literalNames = new Set(nodes.flatMap(literalNamesIn));
  const hasLists = service !== undefined && everyone.some(({ Tags }) => Object.hasOwn(Tags, listTag));
  const listed = hasLists ? await fetchMembersWithInstances(link, kind === "deploy" ? service : undefined) : [];
  const hasService = service === undefined ? () => true : createServiceTest(listed, service);
  const isTarget = (member: MemberRecord): boolean => {
    const answer = hasService(member);
    if (literalNames.has(member.Name) && (kind === "deploy" || isUncertain(answer))) return true;
    if (answer instanceof SerfError) throw answer;
    return answer === true || (answer === "blank" && kind === "run");
  };
  const targets = members.filter((one) => canBeTarget(one) && isTarget(one));
  const chosen = namesOf(targets);
  const others = service === undefined ? [] : members.filter(({ Name }) => !chosen.has(Name));
  const departed = namesOf(others.filter((one) => hasService(one) === true));
  const uncertain = namesOf(others.filter((one) => isUncertain(hasService(one))));
  const present = namesOf(everyone.filter(canBeTarget));
  const missing = absent.length > 0 ? absent : [...literalNames].filter((name) => !matchesAnyName(name, present));
  const what = missing.length > 0 ? ` the name ${missing.map((name) => JSON.stringify(name)).join(" or ")}` : "";
  const leftOut = chosen.size === 0 ? [] : [...literalNames].filter((name) => present.has(name) && !chosen.has(name));
  const mayLackService = (one: MemberRecord) => hasService(one) === false || isUncertain(hasService(one));
  const isAlone = chosen.size === 1 && everyone.every((one) => chosen.has(one.Name) || mayLackService(one));
  return {
    nodes: sortNaturally([...chosen]),
    failed: namesOf(targets.filter(({ Status }) => Status === "failed")),
    problem: chosen.size > 0 && missing.length === 0 ? "" : `No members match${what}. "serf members" lists them.`,
    notes: [
      ...leftOut.map((name) => `${name} was named, but is left out: it lacks the tags or the service.`),
      ...describeUnreached("because they have left", departed),
      ...describeUnreached(`and may have ${service}`, uncertain),
    ],
    unreached: [...departed, ...uncertain],
    departed: sortNaturally([...departed]),
    listed,
    isAlone,
    isOnlyOwner: isAlone && hasService(targets[0]!) === true,
  };
}

/** Resolves to the members that match the names and the tags. `absent` has the names that match no possible target. */
async function matchSelection(
  link: AgentLink,
  everyone: readonly MemberRecord[],
  nodes: readonly string[],
  tags: NonNullable<RunTargets["tags"]>,
) {
  const byName = new Map(everyone.filter(canBeTarget).map((member) => [member.Name, [member]]));
  // Look up a name without pattern characters here, instead of asking the agent. The command that repeats a failed run
  // can name thousands of members, and the agent would compare each name with each member.
  const matchName = (name: string) =>
    isLiteralName(name) ? (byName.get(unescapeName(name)) ?? []) : fetchMatchingMembers(link, groupAlternatives(name));
  const named = nodes.length > 0 ? await Promise.all(nodes.map(matchName)) : [everyone];
  // If any name matches no member, select no members. Otherwise a run with a mistyped name would look complete.
  const absent = nodes.filter((_, index) => !named[index]?.some(canBeTarget));
  let members = absent.length > 0 ? [] : named.flat();
  for (const [tag, expressions] of Object.entries(tags)) {
    for (const expression of [expressions].flat()) {
      const tagged = namesOf(await fetchMatchingMembers(link, "", { [tag]: groupAlternatives(expression) }));
      members = members.filter(({ Name }) => tagged.has(Name));
    }
  }
  return { absent, members };
}

async function fetchMatchingMembers(link: AgentLink, Name: string, Tags = {}): Promise<MemberRecord[]> {
  return (await link.call("members-filtered", { Name, Status: "", Tags })).Members;
}

function describeUnreached(why: string, names: ReadonlySet<string>): string[] {
  if (names.size === 0) return [];
  return [`Not reached, ${why}: ${sortNaturally([...names]).join(", ")}. Repeat this if they return.`];
}

function canBeTarget({ Status, Tags }: MemberRecord): boolean {
  return (Status === "alive" || Status === "failed") && !isProgram({ tags: Tags });
}

/**
 * Returns a function that tests whether a member has the service. Only a live member can be asked for its list of
 * instances. If the list of a failed or left member is unknown, the function uses that member's tags.
 */
function createServiceTest(members: readonly AgentMember[], service: string) {
  const listed = new Map(members.map((one) => [one.name, one]));
  // Tags do not show an instance that has its own address or no port. If one member has the service as such an
  // instance, others probably have too. So the tags of a failed member then do not prove that it lacks the service.
  const isHiddenElsewhere = [...listed.values()].some(
    ({ instances, tags }) =>
      instances?.some((one) => one.service === service) && !serviceNamesIn(tags).includes(service),
  );
  return ({ Name, Status, Tags }: MemberRecord): HasService => {
    const { instances, outdated } = listed.get(Name) ?? {};
    if (serviceNamesIn(Tags).includes(service) || instances?.some((one) => one.service === service)) return true;
    // No agent keeps the instance list of a member that has left. The tag `listTag` shows whether it had such a list.
    const isListUnknown = Status === "left" ? Object.hasOwn(Tags, listTag) : outdated !== undefined;
    if (!isListUnknown) return false;
    if (Status !== "alive") return guessHasService(Tags, instances !== undefined, isHiddenElsewhere);
    if (outdated === "" && instances !== undefined) return false;
    return new SerfError(
      "AGENT_ERROR",
      `cannot fetch the instances of ${Name}: ${outdated || "no answer in time"}. Run "serf doctor", or choose the members with -node`,
    );
  };
}

/** Guesses whether a failed or left member has a service that its tags lack. Its current instance list is unknown. */
function guessHasService(tags: MemberRecord["Tags"], hasFormerList: boolean, isHiddenElsewhere: boolean): HasService {
  if (serviceNamesIn(tags).length === 0) return hasFormerList ? "maybe" : "blank";
  return isHiddenElsewhere || JSON.stringify(tags).length > completeTagsLengthMax ? "maybe" : false;
}

function isUncertain(answer: HasService): boolean {
  return answer === "maybe" || answer === "blank";
}

function isLiteralName(expression: string): boolean {
  return /^([\w-]|\\\.)+$/.test(expression);
}

function unescapeName(expression: string): string {
  return expression.replaceAll("\\", "");
}

/** The names that an expression such as "web-1|web-2" spells out. */
function literalNamesIn(expression: string): string[] {
  const choices = expression.replace(/^\(([^()]*)\)$/, "$1").split("|");
  return choices.every((choice) => /^(\\?\.|[\w-])+$/.test(choice)) ? choices.map(unescapeName) : [];
}

/** Whether one of `names` matches `name`, in which a dot stands for any character. */
function matchesAnyName(name: string, names: ReadonlySet<string>): boolean {
  return names.has(name) || (name.includes(".") && [...names].some((other) => matchesDotted(other, name)));
}

function matchesDotted(name: string, dotted: string): boolean {
  return name.length === dotted.length && [...dotted].every((letter, at) => letter === "." || letter === name[at]);
}

/** Returns the agent's name. Rejects until the agent may act, because a run on that one node would look complete. */
async function requireJoinedAgent(link: AgentLink, nodes: readonly string[], purpose: Purpose) {
  const agent = { stats: () => link.call("stats", undefined) };
  const stats = await agent.stats();
  const self = stats["agent"]?.["name"];
  const refuse = (text: string) => new SerfError("AGENT_ERROR", `the agent ${text}`, { refusal: "not-joined" });
  // This first check applies even to a run on this node alone. It fails if the other members list this node's name at
  // another address. The operator may mean the node at that address, and the run would miss it.
  const whyNoMemberList = whyNotJoined({ serf: stats["serf"] });
  if (whyNoMemberList !== undefined) throw refuse(`${whyNoMemberList}. Run "serf wait -joined" first`);
  if (nodes.length === 1 && nodes[0] === self) return { self };
  let standing = purpose.kind === "run" ? standingForRun(stats) : standingOf(stats);
  if (standing.awaits && purpose.kind === "deploy") standing = await waitUntilAgentMayAct(agent, purpose);
  const { advice, note, problem } = standing;
  if (problem !== undefined) throw refuse(`${problem}. ${advice}, or run on this node alone with -node=${self}`);
  return { note, self };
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
