import { servicesOf } from "../../services/instances.ts";
import { type Member, type MemberState, memberStates, shownTags, stateOf } from "../shared/member.ts";
import { nameWithVersions } from "../shared/services.ts";

/** Which members the table shows. Empty parts match all members. */
export interface MemberFilter {
  /** Search words. Each must occur in the member's row: in its state, name, address, services or tags. */
  readonly text: string;
  readonly states: readonly MemberState[];
  /** "role=web", or "role" for any value. */
  readonly tag: string;
}

export const emptyFilter: MemberFilter = { text: "", states: [], tag: "" };

/** Caches the searchable text of each member, because each key press searches all members. */
const searchTexts = new WeakMap<Member, string>();

function searchText(member: Member): string {
  let text = searchTexts.get(member);
  if (text === undefined) {
    const tags = shownTags(member).map(([tag, value]) => `${tag}=${value}`);
    const services = nameWithVersions(servicesOf(member));
    text = [stateOf(member), member.name, `${member.address}:${member.port}`, ...services, ...tags]
      .join("\n")
      .toLowerCase();
    searchTexts.set(member, text);
  }
  return text;
}

export function filterMembers(members: readonly Member[], filter: MemberFilter): readonly Member[] {
  const { states, tag } = filter;
  const words = filter.text.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0 && states.length === 0 && tag === "") return members;
  return members.filter(
    (member) =>
      (states.length === 0 || states.includes(stateOf(member))) &&
      hasTag(member, tag) &&
      words.every((word) => searchText(member).includes(word)),
  );
}

function hasTag({ tags }: Member, wanted: string): boolean {
  // `wanted` is not split at "=", because a tag's name can contain "=".
  return wanted === "" || Object.entries(tags).some(([tag, value]) => wanted === tag || wanted === `${tag}=${value}`);
}

/** Encodes the filter as query parameters of the page's URL, so that a link can select the filter. */
export function writeFilter({ states, tag, text }: Partial<MemberFilter>): string {
  const parts = new URLSearchParams();
  if (text) parts.set("text", text);
  for (const state of states ?? []) parts.append("state", state);
  if (tag) parts.set("tag", tag);
  return parts.toString();
}

export function readFilter(parts: URLSearchParams): MemberFilter {
  const given = parts.getAll("state");
  return {
    text: parts.get("text") ?? "",
    states: memberStates.filter((state) => given.includes(state)),
    tag: parts.get("tag") ?? "",
  };
}

export const sortColumns = ["state", "name", "address", "protocol"] as const;

export type SortColumn = (typeof sortColumns)[number];

const collator = new Intl.Collator("en", { numeric: true });
const compareNames = (one: Member, other: Member): number => collator.compare(one.name, other.name);

/** A sorted copy. Members that are equal in the column are sorted by name; "web-2" is before "web-10". */
export function sortMembers(members: readonly Member[], column: SortColumn, isDescending = false): readonly Member[] {
  const sign = isDescending ? -1 : 1;
  const compare = comparisons[column];
  return members.toSorted((one, other) => sign * compare(one, other) || compareNames(one, other));
}

const comparisons: Readonly<Record<SortColumn, (one: Member, other: Member) => number>> = {
  state: (one, other) => memberStates.indexOf(stateOf(one)) - memberStates.indexOf(stateOf(other)),
  name: compareNames,
  address: (one, other) => collator.compare(one.address, other.address) || one.port - other.port,
  protocol: (one, other) => one.versions.delegateCurrent - other.versions.delegateCurrent,
};

/** The most frequent "tag=value" pairs, which the tag filter offers as suggestions. */
export function frequentTags(members: readonly Member[], countMax = 50): readonly string[] {
  const counts = new Map<string, number>();
  for (const member of members) {
    for (const [tag, value] of shownTags(member)) {
      const pair = `${tag}=${value}`;
      counts.set(pair, (counts.get(pair) ?? 0) + 1);
    }
  }
  const pairs = [...counts].sort(([, one], [, other]) => other - one).slice(0, countMax);
  return pairs.map(([pair]) => pair).sort(collator.compare);
}
