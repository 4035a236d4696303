/** Reads, changes and lists a plugin's options by their keys: the snake_case names that files and commands use. */

import { SerfError } from "../errors.ts";
import { parseJson } from "../text/json-problem.ts";
import { nearestWord } from "../text/nearest-word.ts";
import {
  addJson,
  addText,
  type Checked,
  type Option,
  type OptionDeclarations,
  type OptionSource,
  type OptionType,
  resolveOptions,
  shownDefault,
} from "./options.ts";

/** Options by key, as a file holds them. The values are plain JSON. */
export type KeyedOptions = Readonly<Record<string, unknown>>;

/** An option as listings such as `serf plugin info` show it. Secrets are masked. */
export interface OptionView {
  readonly key: string;
  /** For instance "duration" or "integer 1 to 10". */
  readonly type: string;
  readonly doc: string;
  readonly default: unknown;
  /** The configured value. Absent if the default applies. */
  readonly value?: unknown;
  /** The options inside each object of a list. */
  readonly fields?: readonly OptionView[];
}

const masked = "(set)";

/**
 * Returns the key of an option in snake_case: `checkCommand` becomes `check_command`. A duration loses its unit, so
 * `waitMaxMs` becomes `wait_max`, with values such as "10s".
 */
export function keyOf(name: string, { type, key }: Option<unknown>): string {
  if (key !== undefined) return key;
  const snake = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return type.name === "duration" ? snake.replace(/_ms$/, "") : snake;
}

/** @internal Whether a resolved value is not its option's default. */
export function differsFromDefault(option: Option<unknown>, value: unknown): boolean {
  return JSON.stringify(value) !== JSON.stringify(option.default);
}

/** Reads options by key, adds the defaults and freezes the result. */
export function readByKeys(
  declarations: OptionDeclarations,
  json: unknown,
): Checked<Readonly<Record<string, unknown>>> {
  if (typeof json !== "object" || json === null || Array.isArray(json)) return { problem: "must be an object" };
  const source: OptionSource = {};
  for (const [key, value] of Object.entries(json)) {
    const name = findByKey(declarations, key);
    if (name === undefined) return { problem: describeUnknownKey(declarations, key) };
    const wrong = addJson(declarations, source, name, value);
    if (wrong !== undefined) return { problem: `${key}: ${wrong.problem}` };
  }
  return { value: resolveOptions(declarations, source) };
}

/**
 * Applies the `key=value` arguments of a command to the options of a file. Other keys stay, an empty value restores the
 * default, and a repeated key makes a list. `key.NAME` changes one object of a list. Throws PLUGIN_INVALID.
 */
export function applyKeyValueArguments(
  declarations: OptionDeclarations,
  stored: KeyedOptions,
  texts: readonly (readonly [key: string, text: string])[],
): KeyedOptions {
  const changed: Record<string, unknown> = { ...stored };
  const source: OptionSource = {};
  for (const given of texts) {
    const [key, text] = expandEntryArgument(declarations, changed, given);
    const name = findByKey(declarations, key);
    if (name === undefined) throw new SerfError("PLUGIN_INVALID", describeUnknownKey(declarations, key));
    const option = declarations[name]!;
    const wrong = addText(declarations, source, name, text);
    if (wrong !== undefined) throw new SerfError("PLUGIN_INVALID", `${key}: ${wrong.problem}`);
    const storedKey = keyOf(name, option);
    if (text === "") delete changed[storedKey];
    else changed[storedKey] = toStoredForm(option, source[name], text);
  }
  const replaced = Object.entries(source).flatMap(([name, value]) =>
    Array.isArray(value) && value.length > 0 ? (declarations[name]!.replaces ?? []) : [],
  );
  const isKept = (name = "") => name in source || !replaced.includes(name);
  return Object.fromEntries(Object.entries(changed).filter(([key]) => isKept(findByKey(declarations, key))));
}

/**
 * Turns an argument for one entry, `pools.blog={"host": "x"}`, into an argument for the whole list, `pools=[...]`. The
 * given keys are set in the entry named "blog", which is added if it is missing. An empty value removes the entry, and
 * a key with the value `null` is removed from the entry. An argument of any other form is returned unchanged.
 */
function expandEntryArgument(declarations: OptionDeclarations, stored: KeyedOptions, given: readonly [string, string]) {
  const [, key = "", entryName] = /^([^.]+)\.(.+)$/.exec(given[0]) ?? [];
  const option = declarations[findByKey(declarations, key) ?? ""];
  if (option === undefined || fieldsOf(option.type)?.["name"] === undefined) return given;
  const invalid = (problem: string) => new SerfError("PLUGIN_INVALID", `${given[0]}: ${problem}`);
  const list = valueOfKey(stored, key);
  // Refuse to create the list from one entry. Setting a list removes the plugin's options that it `replaces`. For
  // example, `pools.blog=...` would silently remove the single pool that those options describe.
  if (!Array.isArray(list) || list.length === 0)
    throw invalid(`there is no list yet. ${option.firstEntryAdvice ?? `Set all of it with ${key}=`}`);
  const former = list.find((entry) => valueOfKey(entry, "name") === entryName);
  if (given[1] === "") {
    if (former === undefined) throw invalid("the list has no entry of that name");
    return [key, JSON.stringify(list.filter((entry) => entry !== former))] as const;
  }
  const json = readJsonList(given[1], "object");
  const [fields, ...further] = "value" in json ? json.value : [];
  if (typeof fields !== "object" || fields === null || further.length > 0)
    throw invalid("problem" in json ? json.problem : "must be one JSON object");
  const kept = Object.entries(former ?? { name: entryName }).filter(([one]) => valueOfKey(fields, one) === undefined);
  const entry = Object.fromEntries([...kept, ...Object.entries(fields).filter(([, value]) => value !== null)]);
  return [key, JSON.stringify(former ? list.map((one) => (one === former ? entry : one)) : [...list, entry])] as const;
}

/** Returns the value of `key` in `object`. The comparison of keys is case-insensitive. */
function valueOfKey(object: unknown, key: string): unknown {
  return Object.entries(object ?? {}).find(([one]) => one.toLowerCase() === key.toLowerCase())?.[1];
}

/** Lists every option with its default and its configured value. */
export function viewOptions(declarations: OptionDeclarations, stored: KeyedOptions): OptionView[] {
  return Object.entries(declarations).map(([name, option]) => {
    const key = keyOf(name, option);
    const fields = fieldsOf(option.type);
    const isSet = Object.hasOwn(stored, key);
    return {
      key,
      // The JSON of `serf plugin info` has the type names "text" and "list of texts" for strings.
      type: option.type.name.replace("string", "text"),
      doc: option.doc,
      default: shownDefault(option),
      ...(isSet && { value: maskSecrets(option.type, stored[key]) }),
      ...(fields && { fields: viewOptions(fields, {}) }),
    };
  });
}

/** Returns the declarations inside a list of objects. */
export function fieldsOf(type: OptionType<unknown>): OptionDeclarations | undefined {
  return "fields" in type ? (type.fields as OptionDeclarations) : undefined;
}

function findByKey(declarations: OptionDeclarations, key: string): string | undefined {
  const wanted = key.toLowerCase();
  return Object.keys(declarations).find((name) => keyOf(name, declarations[name]!) === wanted);
}

function describeUnknownKey(declarations: OptionDeclarations, key: string): string {
  const known = Object.entries(declarations).map(([name, option]) => keyOf(name, option));
  const nearest = nearestWord(key, known);
  const hint = known.length === 0 ? "; there are no options" : `; the options are ${known.join(", ")}`;
  return `unknown option ${JSON.stringify(key)}${nearest === undefined ? hint : `, did you mean "${nearest}"?`}`;
}

/**
 * Returns a value in the form that the file stores. A duration stays the given string. A list of objects stays the
 * given JSON, which names fields by key (`wait_max`), not as the code does (`waitMaxMs`).
 */
function toStoredForm({ type }: Option<unknown>, value: unknown, text: string): unknown {
  if (fieldsOf(type) === undefined) return type.readJson === undefined ? value : text;
  const json = readJsonList(text);
  return "value" in json ? json.value : [];
}

/**
 * @internal Parses a JSON list from a command line argument. A single object counts as a list with one entry. A shell
 * may have read the argument from a file, so the text can start with a byte-order mark. `expected` names the
 * wanted value in the error message.
 */
export function readJsonList(text: string, expected = "list of objects"): Checked<readonly unknown[]> {
  if (text.startsWith("\ufffd\ufffd")) return { problem: "is UTF-16, which a command cannot take. Save it as UTF-8" };
  const json = parseJson(text.replace(/^\ufeff/, ""));
  return "problem" in json
    ? { problem: `must be a JSON ${expected}, and is ${json.problem}` }
    : { value: [json.value].flat() };
}

function maskSecrets(type: OptionType<unknown>, value: unknown): unknown {
  if (type.isSecret) return masked;
  const fields = fieldsOf(type);
  if (fields === undefined || !Array.isArray(value)) return value;
  return value.map((entry: unknown) => maskFields(fields, entry));
}

function maskFields(fields: OptionDeclarations, entry: unknown): unknown {
  if (typeof entry !== "object" || entry === null) return entry;
  const shown = Object.entries(entry).map(([key, value]) => {
    const name = findByKey(fields, key);
    return [key, name === undefined ? value : maskSecrets(fields[name]!.type, value)];
  });
  return Object.fromEntries(shown);
}
