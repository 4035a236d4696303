/**
 * The helpers of templates for lists and strings. They do not change their arguments. A value that should be a list and
 * is not causes an error, because it is usually a misspelled name.
 */

import { isAvailable, type ServiceProvider, serviceOf } from "../../base/services.ts";
import { memberTest } from "../shared/member-choice.ts";
import { plainWord } from "../shared/plain-text.ts";
import { keptOfList, seenInstance } from "./variables.ts";

/** Named arguments such as `status="alive"`. */
export type Named = Readonly<Record<string, unknown>>;
type Helper = (args: readonly unknown[], named: Named) => unknown;

/** Sorts web-2 before web-10. */
const natural = new Intl.Collator("en", { numeric: true });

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
    const fits = memberTest(choice);
    const members = listOf("where", list) as readonly ServiceProvider[];
    const chosen = members.filter(fits);
    const keptOf = (name: string) => keptOfList.get(members)?.(name).filter(fits) ?? [];
    keptOfList.set(chosen, keptOf);
    if (!Object.hasOwn(named, "service")) return chosen;
    const wanted = textOf(service).toLowerCase();
    const kept = keptOf(wanted);
    const all =
      kept.length === 0
        ? chosen
        : [...chosen, ...kept].sort((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)));
    // The list `services` has each member once for each of its services. A kept member replaces its failed entry.
    return [...new Map(all.map((member) => [member.name, member])).values()].flatMap((member) => {
      const instance = serviceOf(member, wanted);
      return instance !== undefined && isAvailable(instance) ? seenInstance(member, instance) : [];
    });
  },
  sort: ([list, key = ""], { reverse }) => {
    const sorted = listOf("sort", list)
      .map((entry) => [textOf(valueAt(entry, textOf(key))), entry] as const)
      .sort(([a], [b]) => compare(a, b))
      .map(([, entry]) => entry);
    const keptOf = keptOfList.get(listOf("sort", list));
    if (keptOf !== undefined) keptOfList.set(sorted, keptOf);
    return reverse === true ? sorted.reverse() : sorted;
  },
  groupBy: ([list, key]) => {
    const groups = new Map<string, unknown[]>();
    for (const entry of listOf("groupBy", list)) {
      const value = textOf(valueAt(entry, textOf(key)));
      const group = groups.get(value);
      if (group !== undefined) group.push(entry);
      else if (value !== "") groups.set(value, [entry]);
    }
    return [...groups].sort(([a], [b]) => compare(a, b)).map(([value, members]) => ({ key: value, members }));
  },
  first: ([list, countMax]) => {
    const entries = listOf("first", list);
    return countMax === undefined ? entries[0] : entries.slice(0, Math.max(0, Number(countMax)));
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

/**
 * Returns a field such as "name" or "tags.role". An empty path returns the entry itself. Missing tags are undefined.
 */
function valueAt(entry: unknown, path: string): unknown {
  if (path === "") return entry;
  return path.split(".").reduce<unknown>((value, name) => {
    if (typeof value !== "object" || value === null) return undefined;
    // Read the field first: entries with known names throw an error for unknown ones.
    const found = (value as Readonly<Record<string, unknown>>)[name];
    return Object.hasOwn(value, name) ? found : undefined;
  }, entry);
}

function compare(a: string, b: string): number {
  return natural.compare(a, b) || (a < b ? -1 : Number(a > b));
}
