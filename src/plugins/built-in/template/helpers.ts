/**
 * The helpers of templates for lists and strings. They do not change their arguments. A helper that needs a list throws
 * for any other value, because the usual cause is a misspelled name.
 */

import { instancesOf, isAvailable, type ServiceProvider } from "../../../services/instances.ts";
import { withoutHolds } from "../../../services/releases/holds.ts";
import { compileMemberChoice } from "../../members/member-choice.ts";
import { plainWord } from "../../text/plain-text.ts";
import { failOpenOfList, originOf, toTemplateInstance } from "./variables.ts";

/** Named arguments such as `status="alive"`. */
export type NamedArguments = Readonly<Record<string, unknown>>;
type Helper = (args: readonly unknown[], named: NamedArguments) => unknown;

/** Sorts web-2 before web-10. It is created at its first use, because a collator costs megabytes of memory. */
let naturalCollator: Intl.Collator | undefined;

/** The output of `json`, which must not be changed further. */
export class Verbatim {
  private readonly content: string;

  constructor(content: string) {
    this.content = content;
  }

  /** Handlebars inserts the result of this method unchanged. */
  toHTML(): string {
    return this.content;
  }
}

/** The helpers by name. The first argument is the value to process. */
export const helpers: Readonly<Record<string, Helper>> = {
  where: ([list], named) => {
    const { status, name, tag, service, ...others } = named;
    const unknown = Object.keys(others)[0];
    if (unknown !== undefined) throw new Error(`where: knows status, name, tag and service, and not ${unknown}`);
    const choice = { status: optionalText(status), name: optionalText(name), tag: optionalText(tag) };
    const fits = compileMemberChoice(choice);
    const members = listOf("where", list) as readonly ServiceProvider[];
    const failOpen = failOpenOf(members) as readonly ServiceProvider[];
    if (!Object.hasOwn(named, "service"))
      return withFailOpenEntries(members, members.filter(fits), failOpen.filter(fits));
    const wanted = textOf(service).toLowerCase();
    failOpenOfList.get(members)?.use(wanted);
    const live = instancesIn(members, wanted).filter(fits);
    const silent = instancesIn(failOpen, wanted).filter(fits);
    if (live.length + silent.length === 0) return instancesIn(members, wanted, withoutHolds).filter(fits);
    return silent.length === 0
      ? live
      : [...live, ...silent].sort((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)));
  },
  sort: ([list, key = ""], { reverse }) => {
    const sorted = listOf("sort", list)
      .map((entry) => [textOf(valueAt(entry, textOf(key))), entry] as const)
      .sort(([a], [b]) => compare(a, b))
      .map(([, entry]) => entry);
    return withFailOpenEntries(list, reverse === true ? sorted.reverse() : sorted, failOpenOf(list));
  },
  groupBy: ([list, key]) => {
    const entries = listOf("groupBy", list);
    const live = groupsOf(entries, textOf(key));
    const failOpen = groupsOf(failOpenOf(list), textOf(key));
    const groups = [...live].map(([key, members]) => ({
      key,
      members: withFailOpenEntries(list, members, failOpen.get(key) ?? []),
    }));
    // Also add the groups whose members have all failed, but stay in pools because their services still answer. Without
    // its group, the template would omit that pool.
    const listed = new Set(failOpen.size === 0 ? [] : entries.map(nameOf));
    for (const [key, silent] of failOpen) {
      const members = silent.filter((entry) => !listed.has(nameOf(entry)));
      if (!live.has(key) && members.length > 0) groups.push({ key, members: withFailOpenEntries(list, members, []) });
    }
    return groups.sort((a, b) => compare(a.key, b.key));
  },
  first: ([list, countMax]) => {
    const entries = listOf("first", list);
    if (countMax === undefined) return entries[0];
    const take = (from: readonly unknown[], taken: number) => from.slice(0, Math.max(0, Number(countMax) - taken));
    return withFailOpenEntries(list, take(entries, 0), take(failOpenOf(list), entries.length));
  },
  count: ([list]) => listOf("count", list).length,
  join: ([list, separator = ", ", key = ""]) =>
    listOf("join", list)
      .map((entry) => textOf(valueAt(entry, textOf(key))))
      .join(textOf(separator)),
  split: ([text, separator = ","]) =>
    textOf(text)
      .split(textOf(separator))
      .map((part) => part.trim())
      .filter((part) => part !== ""),
  json: ([value], { indent = 0 }) => new Verbatim(JSON.stringify(value ?? null, null, Number(indent))),
  default: (values) => values.find((value) => value !== undefined && value !== null && value !== ""),
  word: ([text]) => plainWord(textOf(text)),
  shell: ([text]) => `'${textOf(text).replaceAll("'", "'\\''")}'`,
  xml: ([text]) => textOf(text).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`),
  url: ([text]) => encodeURIComponent(textOf(text)).replaceAll("'", "%27"),
  lower: ([text]) => textOf(text).toLowerCase(),
  upper: ([text]) => textOf(text).toUpperCase(),
  eq: ([a, b]) => a === b || textOf(a) === textOf(b),
  ne: ([a, b]) => a !== b && textOf(a) !== textOf(b),
  and: (values) => values.every(Boolean),
  or: (values) => values.some(Boolean),
  not: ([value]) => !value,
};

/**
 * Returns the available instances of a service in a template's list. An entry that is such an instance is kept. Any
 * other entry is replaced by its member's instances of the service.
 */
function instancesIn(
  entries: readonly ServiceProvider[],
  service: string,
  viewOf = (member: ServiceProvider) => member,
): ServiceProvider[] {
  const origins = entries.map((entry) => originOf.get(entry) ?? { member: entry, instance: undefined });
  const done = new Set(origins.flatMap(({ member, instance }) => (instance?.service === service ? member.name : [])));
  return origins.flatMap(({ member, instance }) => {
    const found =
      instance?.service === service ? [instance] : done.has(member.name) ? [] : instancesOf(viewOf(member), service);
    done.add(member.name);
    return found.filter(isAvailable).map((one) => toTemplateInstance(member, one));
  });
}

function nameOf(entry: unknown): unknown {
  return valueAt(entry, "name");
}

function failOpenOf(list: unknown): readonly unknown[] {
  return failOpenOfList.get(list as object)?.entries ?? [];
}

/**
 * Returns `list`, which a helper has made from the list `from`, and records its fail-open `entries`. Those are the
 * failed members that would be in `list` if they were alive, and whose services still answer. A later `where
 * service=NAME` adds them to its result. Every helper that makes a list must call this, or pools lose those members.
 */
function withFailOpenEntries(from: unknown, list: readonly unknown[], entries: readonly unknown[]): readonly unknown[] {
  const failOpen = failOpenOfList.get(from as object);
  if (failOpen !== undefined) failOpenOfList.set(list, { ...failOpen, entries });
  return list;
}

function groupsOf(entries: readonly unknown[], key: string): ReadonlyMap<string, readonly unknown[]> {
  const groups = Map.groupBy(entries, (entry) => textOf(valueAt(entry, key)));
  groups.delete("");
  return groups;
}

function listOf(helper: string, value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value;
  throw new Error(`${helper}: works on a list, and got ${value === undefined ? "nothing" : typeof value}`);
}

function optionalText(value: unknown): string {
  return value === undefined ? "" : textOf(value);
}

/** Converts a value to text. Lists and objects are errors, because "[object Object]" is never useful. */
export function textOf(value: unknown): string {
  switch (typeof value) {
    case "string":
      return value;
    case "number":
    case "boolean":
    case "bigint":
      return String(value);
    case "undefined":
      return "";
    default:
      if (value === null) return "";
      if (value instanceof Verbatim) return value.toHTML();
      throw new Error(
        `${Array.isArray(value) ? "a list" : "an object"} is no text: name what of it, or use join or json`,
      );
  }
}

/** Returns a field such as "name" or "tags.role", or the entry itself for an empty path. Missing tags are undefined. */
function valueAt(entry: unknown, path: string): unknown {
  if (path === "") return entry;
  return path.split(".").reduce<unknown>((value, name) => {
    if (typeof value !== "object" || value === null) return undefined;
    // Read the field before testing for it, so that an entry wrapped by `withKnownNames` throws for a misspelled name.
    const found = (value as Readonly<Record<string, unknown>>)[name];
    return Object.hasOwn(value, name) ? found : undefined;
  }, entry);
}

function compare(a: string, b: string): number {
  naturalCollator ??= new Intl.Collator("en", { numeric: true });
  return naturalCollator.compare(a, b) || (a < b ? -1 : Number(a > b));
}
