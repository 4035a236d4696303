/** Parses flags by the rules of Go's `flag` package, as HashiCorp Serf does. */

import {
  addText,
  findOption,
  type OptionDeclarations,
  type OptionSource,
  type OptionType,
  type Refusal,
} from "../base/options/options.ts";
import { nearestWord } from "../base/text/nearest-word.ts";
import type { FlagAdvice } from "./command.ts";

export interface ParsedFlags {
  /** The given options by name. */
  readonly given: OptionSource;
  /** The arguments after the flags. */
  readonly rest: readonly string[];
}

export interface FlagMistake {
  /** The error message. For a mistake that Go's `flag` package also refuses, the message has Go's wording. */
  readonly problem: string;
  /** A suggestion of what was probably meant. */
  readonly advice?: string | undefined;
}

/**
 * Parses flags up to the first argument that is not a flag, or up to "--". Flags have one or two dashes. The value
 * follows an equals sign, or is the next argument if the flag is not a switch. If that next argument is another flag of
 * the command, the value counts as missing, perhaps because a shell variable is empty.
 */
export function parseFlags(
  declarations: OptionDeclarations,
  args: readonly string[],
  flagAdvice?: FlagAdvice,
): ParsedFlags | FlagMistake {
  const given: OptionSource = {};
  let next = 0;
  while (next < args.length) {
    const argument = args[next]!;
    if (!argument.startsWith("-") || argument === "-") break;
    if (argument === "--") return { given, rest: args.slice(next + 1) };
    const read = readFlag(declarations, argument, args[next + 1], flagAdvice);
    if ("problem" in read) return read;
    const { flag, name, value } = read;
    const wrong = addText(declarations, given, name, value);
    if (wrong !== undefined) {
      const { type } = declarations[name]!;
      // The message, which matches Go's, does not show what a valid duration looks like. So add an example.
      const advice = type.name === "duration" ? "Write a duration such as 500ms, 30s or 1h30m." : wrong.hint;
      return { problem: describeProblem(flag, value, type, wrong), advice };
    }
    next += read.words;
  }
  return { given, rest: args.slice(next) };
}

/** Reorders the arguments so that all flags come first. Nothing after "--" is a flag. */
export function moveFlagsFirst(declarations: OptionDeclarations, args: readonly string[]): readonly string[] {
  const flags: string[] = [];
  const words: string[] = [];
  let rest = args;
  while (rest.length > 0 && flags.at(-1) !== "--") {
    const isFlag = rest[0] === "--" || /^--?[a-z]/i.test(rest[0]!);
    const parsed = isFlag || words.length === 0 ? parseFlags(declarations, rest) : { rest };
    // Keep the invalid flag in the result. The caller parses the result again, and then reports the mistake.
    if ("problem" in parsed) return [...flags, ...rest];
    flags.push(...rest.slice(0, rest.length - parsed.rest.length));
    words.push(...parsed.rest.slice(0, 1));
    rest = parsed.rest.slice(1);
  }
  return [...flags, ...words, ...rest];
}

interface Flag {
  readonly flag: string;
  /** The name of the option. */
  readonly name: string;
  readonly value: string;
  /** The number of arguments that the flag occupies. */
  readonly words: 1 | 2;
}

function readFlag(
  declarations: OptionDeclarations,
  word: string,
  following: string | undefined,
  flagAdvice?: FlagAdvice,
): Flag | FlagMistake {
  const [, flag, value] = flagSyntax.exec(word) ?? [];
  if (flag === undefined) return { problem: `bad flag syntax: ${word}` };
  const name = findOption(declarations, "flag", flag);
  if (name === undefined) return unknownFlag(declarations, flag, flagAdvice?.(flag, value ?? following));
  if (value !== undefined) return { flag, name, value, words: 1 };
  if (declarations[name]!.type.isSwitch) return { flag, name, value: "true", words: 1 };
  if (following === undefined) return { problem: `flag needs an argument: -${flag}` };
  const meant = findIntendedFlag(declarations, following);
  return meant === undefined ? { flag, name, value: following, words: 2 } : missingValue(flag, meant);
}

const flagSyntax = /^--?([^-=][^=]*)(?:=(.*))?$/s;

/** Returns the name of the flag in an argument such as "-tag=a", or undefined if the command has no such flag. */
export function findExactFlag(declarations: OptionDeclarations, word: string): string | undefined {
  const flag = flagSyntax.exec(word)?.[1];
  return flag === undefined || findOption(declarations, "flag", flag) === undefined ? undefined : flag;
}

/** Returns the flag that a word sets, or the most similar flag if the word has a typing error. */
export function findIntendedFlag(declarations: OptionDeclarations, word: string): string | undefined {
  const flag = flagSyntax.exec(word)?.[1];
  return flag === undefined ? undefined : (findExactFlag(declarations, word) ?? nearestFlag(declarations, flag));
}

function nearestFlag(declarations: OptionDeclarations, flag: string): string | undefined {
  const options = Object.values(declarations);
  return nearestWord(
    flag,
    options.flatMap((option) => [option.flag ?? [], option.flagAlias ?? []].flat()),
  );
}

function unknownFlag(declarations: OptionDeclarations, flag: string, otherAdvice: string | undefined): FlagMistake {
  const format = ["format", "log-format"].find((name) => findOption(declarations, "flag", name) !== undefined);
  const nearest = flag === "json" && format !== undefined ? `${format}=json` : nearestFlag(declarations, flag);
  const advice = nearest === undefined ? otherAdvice : `Did you mean -${nearest}?`;
  return { problem: `flag provided but not defined: -${flag}`, advice };
}

/**
 * Returns the error for a flag that is followed by another flag instead of its value. `following` is the name of that
 * other flag. The typed word is not shown, because it may be a secret.
 */
function missingValue(flag: string, following: string): FlagMistake {
  const advice = `-${following} follows it. If that is the value, put an equals sign between them.`;
  return { problem: `Missing value for -${flag}.`, advice };
}

function describeProblem(
  flag: string,
  value: string,
  type: OptionType<unknown>,
  { expected, problem }: Refusal,
): string {
  if (type.isSecret) return `invalid value for flag -${flag}: ${problem}`;
  const quoted = JSON.stringify(value);
  return type.isSwitch
    ? `invalid boolean value ${quoted} for -${flag}: parse error`
    : `invalid value ${quoted} for flag -${flag}: ${expected === undefined ? problem : `use ${expected}`}`;
}
