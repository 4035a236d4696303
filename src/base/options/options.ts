/**
 * Options are declared once. The declaration defines the type, the default and the range of an option, and its command
 * line flag, JSON key and environment variable. It also defines how values from several sources merge, the line in
 * `--help` and the entry in the reference page.
 */

import { utf8Length } from "../bytes.ts";
import { SerfError } from "../errors.ts";
import { durationMsMax, formatDuration, parseDuration } from "../go/duration.ts";
import { orList } from "../text/or-list.ts";

/** One option. `T` is its type once resolved. */
export interface Option<T> {
  readonly type: OptionType<T>;
  readonly default: NoInfer<T>;
  /**
   * One paragraph: what the option does, how to choose a value, and how it relates to other options. The first sentence
   * appears in `--help`.
   */
  readonly doc: string;
  /** The command line flag without dashes, and the JSON key in lower case. Only for options that operators can set. */
  readonly flag?: string;
  readonly key?: string;
  /** An alternative name of the flag. */
  readonly flagAlias?: string;
  /** The environment variable, if its name does not follow from the key. */
  readonly variable?: string;
  /** True if the agent applies a changed value on SIGHUP, without a restart. */
  readonly reloads?: true;
  /** The values that a shell suggests, if the type does not define them. */
  readonly suggests?: Suggestion;
  /** The name of the value in the help of the flag, such as "address", if the type does not define it. */
  readonly valueName?: string;
  /**
   * Set if the flag turns a boolean option off, as `-disable-compression` does with `compression`. A string is the help
   * text of the flag. With `true`, the help shows `doc`.
   */
  readonly flagNegates?: string | true;
  /** True if an empty value, as from an unset shell variable, is an error because the default would be dangerous. */
  readonly refusesEmpty?: true;
  /**
   * @internal The default that listings show in place of `default`. A plugin leaves `default` undefined to detect
   * whether the option was set.
   */
  readonly shownDefault?: NoInfer<T>;
  /** @internal For a list option: a command that sets a non-empty list removes these other options of the plugin. */
  readonly replaces?: readonly string[];
  /** @internal For a list option: what to do if a command sets one entry, but the list does not exist yet. */
  readonly firstEntryAdvice?: string;
}

/** The values that a shell suggests: names of files or folders, names that the agent knows, or a list of words. */
export type Suggestion = "files" | "folders" | "members" | "services" | "instances" | "plugins" | readonly string[];

/** Declares an option that only programs can set. */
export function option<T>(type: OptionType<T>, value: NoInfer<T>, doc: string): Option<T> {
  return { type, default: value, doc };
}

/** Defines the values of an option and how they are parsed from text and JSON. */
export interface OptionType<T> {
  /** The name in the help and the reference page: "duration", "integer 1 to 10", "lan | wan | local". */
  readonly name: string;
  /** The range in the reference page, if the name does not include it: "1s to 24h". */
  readonly range?: string;
  /** Returns the value, or a problem such as "must be at least 1, is 0". */
  check(value: unknown): Checked<T>;
  /** Parses the text of one flag. Absent if the option cannot be given as text. The result is not checked yet. */
  readText?(text: string): Checked<unknown>;
  /** Splits a list that is given as one string, as in an environment variable. `readText` then parses each entry. */
  splitText?(text: string): readonly string[];
  /** Converts a value whose JSON form differs, such as a duration string. The result is not checked yet. */
  readJson?(value: unknown): Checked<unknown>;
  /**
   * Combines two values of the option. `weaker` is from a source of lower priority, or from an earlier use of the same
   * flag. Without this method, `stronger` replaces `weaker`.
   */
  merge?(weaker: T, stronger: T): T;
  /**
   * True if the flag can be used without a value (`-replay`). A value then needs an equals sign (`-replay=false`), as
   * in Go.
   */
  readonly isSwitch?: true;
  /** True if error messages must not repeat a wrong value, because it can be a secret with a typing error. */
  readonly isSecret?: true;
}

/** A valid value, or a problem such as "must be at least 1, is 0". */
export type Checked<T> =
  | { readonly value: T }
  | {
      readonly problem: string;
      /** @internal The valid values, such as "lan or wan", for a message that shows the wrong value already. */
      readonly expected?: string;
      /** @internal The next step, for `SerfError.hint`. */
      readonly hint?: string;
    };

/** @internal Why a value is not valid. */
export type Refusal = Exclude<Checked<unknown>, { readonly value: unknown }>;

/** @internal Returns a problem such as `must be lan or wan, is "wann"`. `given` is the wrong value, as it is shown. */
export function mustBe(expected: string, given?: string): Refusal {
  return { problem: `must be ${expected}${given === undefined ? "" : `, is ${given}`}`, expected };
}

/** Options by name. */
export type OptionDeclarations = Readonly<
  // biome-ignore lint/suspicious/noExplicitAny: the one place where options of all types meet
  Record<string, Option<any>>
>;

/** The values of all declared options. */
export type ResolvedOptions<D extends OptionDeclarations> = {
  readonly [K in keyof D]: D[K] extends Option<infer T> ? T : never;
};

/** Checks `given` against the declarations, adds the defaults and freezes the result. Throws INVALID_OPTION. */
export function resolveOptions<D extends OptionDeclarations>(
  declarations: D,
  given: Partial<ResolvedOptions<D>>,
): ResolvedOptions<D> {
  const resolved: Record<string, unknown> = {};
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(declarations, name)) throw new SerfError("INVALID_OPTION", `unknown option "${name}"`);
  }
  for (const [name, option] of Object.entries(declarations)) {
    const value = given[name];
    if (value === undefined) {
      resolved[name] = option.default;
      continue;
    }
    const checked = option.type.check(value);
    if ("problem" in checked)
      throw new SerfError("INVALID_OPTION", `option "${name}" ${checked.problem}`, { hint: checked.hint });
    resolved[name] = checked.value;
  }
  return Object.freeze(resolved) as ResolvedOptions<D>;
}

/** The option values from one source, such as the flags or one file. */
export type OptionSource = Record<string, unknown>;

/**
 * @internal Adds a value given as text to `source`. Returns the problem if the value is invalid. Like HashiCorp Serf, it ignores
 * an empty string, because scripts pass flags whose variables are empty.
 */
export function addText(
  declarations: OptionDeclarations,
  source: OptionSource,
  name: string,
  text: string,
): Refusal | undefined {
  const { type, flagNegates, refusesEmpty } = declarations[name]!;
  if (text === "") return refusesEmpty ? { problem: "must not be empty" } : undefined;
  const read = type.readText?.(text) ?? { problem: "cannot be set as a string" };
  if ("problem" in read) return read;
  return addValue(type, source, name, flagNegates ? !read.value : read.value);
}

/** @internal Adds a value from an environment variable, where a list is one string. Ignores an empty string. */
export function addVariable(
  declarations: OptionDeclarations,
  source: OptionSource,
  name: string,
  text: string,
): Refusal | undefined {
  const { type } = declarations[name]!;
  if (text === "") return undefined;
  for (const entry of type.splitText?.(text) ?? [text]) {
    const read = type.readText?.(entry) ?? { problem: "cannot be set as a string" };
    const wrong = "problem" in read ? read : addValue(type, source, name, read.value);
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

/**
 * Returns the name of the environment variable: "SERF_" and the key in upper case, such as "SERF_RPC_ADDR". Returns
 * undefined for options that only programs can set.
 */
export function variableOf({ variable, key }: Option<unknown>): string | undefined {
  return variable ?? (key === undefined ? undefined : `SERF_${key.toUpperCase().replaceAll(".", "_")}`);
}

/** @internal Adds a value from JSON. Ignores `null` and an empty string. */
export function addJson(
  declarations: OptionDeclarations,
  source: OptionSource,
  name: string,
  value: unknown,
): Refusal | undefined {
  const { type } = declarations[name]!;
  if (value === null || value === "") return undefined;
  const given = type.merge === undefined ? value : nullsAsEmpty(value);
  const read = type.readJson?.(given) ?? { value: given };
  return "problem" in read ? read : addValue(type, source, name, read.value);
}

/** Replaces `null` in a list or map by "", as Go does for strings. Templates write `null` for an unset variable. */
export function nullsAsEmpty(json: unknown): unknown {
  if (Array.isArray(json)) return json.map((entry) => entry ?? "");
  if (typeof json !== "object" || json === null) return json;
  return Object.fromEntries(Object.entries(json).map(([key, entry]) => [key, entry ?? ""]));
}

function addValue(type: OptionType<unknown>, source: OptionSource, name: string, value: unknown): Refusal | undefined {
  const checked = type.check(value);
  if ("problem" in checked) return checked;
  source[name] = name in source && type.merge ? type.merge(source[name], checked.value) : checked.value;
  return undefined;
}

/** Merges sources, given from the lowest priority to the highest. Even `false` and `0` override earlier values. */
export function mergeSources(declarations: OptionDeclarations, sources: readonly OptionSource[]): OptionSource {
  const merged: OptionSource = {};
  for (const source of sources) {
    for (const [name, value] of Object.entries(source)) {
      const merge = declarations[name]?.type.merge;
      merged[name] = name in merged && merge ? merge(merged[name], value) : value;
    }
  }
  return merged;
}

/** Finds an option by its flag or JSON key. The case of a key does not matter. */
export function findOption(declarations: OptionDeclarations, by: "flag" | "key", text: string): string | undefined {
  const wanted = by === "key" ? text.toLowerCase() : text;
  for (const [name, option] of Object.entries(declarations)) {
    if (option[by] === wanted || (by === "flag" && option.flagAlias === wanted)) return name;
  }
  return undefined;
}

/** An integer from `min` to `max`, both included. */
export function integer(min: number, max: number): OptionType<number> {
  return {
    name: `integer ${min} to ${max}`,
    readText: (text) => ({ value: /^[+-]?\d+$/.test(text) ? Number(text) : text }),
    check: (value) =>
      typeof value === "number" && Number.isInteger(value) && value >= min && value <= max
        ? { value }
        : mustBe(`an integer from ${min} to ${max}`, JSON.stringify(value)),
  };
}

/** Milliseconds, as a number. Flags, JSON and environment variables use the text form ("1m30s"). */
export function durationMs(minMs: number, maxMs: number = durationMsMax): OptionType<number> {
  return {
    name: "duration",
    range: `${formatDuration(minMs)} ${maxMs === durationMsMax ? "or more" : `to ${formatDuration(maxMs)}`}`,
    readText: parseDuration,
    readJson: (value) =>
      typeof value === "string" ? parseDuration(value) : { problem: 'must be a duration like "30s", in quotes' },
    check: (value) =>
      typeof value === "number" && value >= minMs && value <= maxMs
        ? { value }
        : mustBe(`a duration from ${describeValue(minMs)} to ${describeValue(maxMs)}`, describeValue(value)),
  };
}

function describeValue(value: unknown): string {
  return typeof value === "number" ? formatDuration(value) : JSON.stringify(value);
}

/** True or false. The flag can be used without a value. */
export function boolean(): OptionType<boolean> {
  return {
    name: "true | false",
    isSwitch: true,
    readText: (text) => {
      if (/^(1|t|T|TRUE|true|True)$/.test(text)) return { value: true };
      return /^(0|f|F|FALSE|false|False)$/.test(text) ? { value: false } : { value: text };
    },
    check: (value) => (typeof value === "boolean" ? { value } : mustBe("true or false", JSON.stringify(value))),
  };
}

/** The default limit on the length of a string option. It is far more than any option needs. */
const textBytesMaxDefault = 65_536;

/** A string of at most `bytesMax` bytes in UTF-8. */
export function text(bytesMax = textBytesMaxDefault): OptionType<string> {
  return {
    name: "string",
    ...(bytesMax === textBytesMaxDefault ? {} : { range: `at most ${bytesMax} bytes` }),
    readText: (given) => ({ value: given }),
    check: (value) =>
      typeof value === "string" && utf8Length(value) <= bytesMax
        ? { value }
        : mustBe(`a string of at most ${bytesMax} bytes`),
  };
}

/** One of the given words. */
export function choice<const T extends string>(...choices: readonly T[]): OptionType<T> {
  return {
    name: choices.join(" | "),
    readText: (given) => ({ value: given }),
    check: (value) =>
      choices.includes(value as T) ? { value: value as T } : mustBe(orList(choices), JSON.stringify(value)),
  };
}

/** Splits at line feeds if there are any, otherwise at `separator`. Without a separator, only line feeds split. */
function splitEntries(text: string, separator: "," | undefined): readonly string[] {
  const parts = text.includes("\n") || separator === undefined ? text.split("\n") : text.split(separator);
  return parts.map((part) => part.trim()).filter((part) => part !== "");
}

/**
 * A list of strings. Each use of the flag adds one entry, and the lists of several sources are joined. An environment
 * variable separates entries with commas or line feeds. If entries can contain commas, set `separator` to undefined.
 * Only line feeds then separate entries.
 */
export function texts(...chosen: [separator?: "," | undefined]): OptionType<readonly string[]> {
  // `chosen` is a rest parameter, because a default parameter would also turn an explicit undefined into ",".
  const separator = chosen.length === 0 ? "," : chosen[0];
  return {
    name: "list of strings",
    check: (value) =>
      Array.isArray(value) && value.every((entry) => typeof entry === "string")
        ? { value: value as readonly string[] }
        : mustBe("a list of strings", JSON.stringify(value)),
    readText: (given) => ({ value: [given] }),
    splitText: (given) => splitEntries(given, separator),
    merge: (weaker, stronger) => [...weaker, ...stronger],
  };
}

/**
 * Key and value pairs. Each use of the flag adds one pair as `key=value`. Several sources merge key by key. An
 * environment variable separates pairs with commas, or with line feeds if a value contains commas.
 */
export function pairs(): OptionType<Readonly<Record<string, string>>> {
  return {
    name: "key=value",
    check: (value) =>
      typeof value === "object" &&
      value !== null &&
      !Array.isArray(value) &&
      Object.values(value).every((entry) => typeof entry === "string")
        ? { value: value as Readonly<Record<string, string>> }
        : mustBe("an object whose values are strings", JSON.stringify(value)),
    readText: (given) => {
      const equals = given.indexOf("=");
      return equals <= 0
        ? mustBe("key=value", JSON.stringify(given))
        : { value: Object.fromEntries([[given.slice(0, equals), given.slice(equals + 1)]]) };
    },
    splitText: (given) => splitEntries(given, ","),
    merge: (weaker, stronger) => ({ ...weaker, ...stronger }),
  };
}

/** Returns the default of an option as JSON shows it to users, or "" if it has none. */
export function shownDefault({ type, default: given, shownDefault: value = given }: Option<unknown>): unknown {
  if (value === undefined) return "";
  return type.name === "duration" ? formatDuration(value as number) : value;
}

/** Returns the default of an option for help texts and pages, or "" if it has none or an empty one. */
export function formatDefault(option: Option<unknown>): string {
  const value = shownDefault(option);
  if (typeof value !== "object") return String(value);
  return value === null || Object.keys(value).length === 0 ? "" : JSON.stringify(value);
}
