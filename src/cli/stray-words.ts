import type { Command } from "./command.ts";
import { type FlagMistake, flagGiven, flagMeant } from "./flags.ts";

/**
 * Finds misplaced arguments. HashiCorp Serf stops reading flags at the first argument that is not a flag, and ignores
 * or misinterprets later flags. `rest` holds the arguments after the flags.
 */
export function findStrayWord(
  command: Command,
  args: readonly string[],
  rest: readonly string[],
): FlagMistake | undefined {
  const [first] = rest;
  if (first === undefined) return undefined;
  const before = args.at(-rest.length - 1) ?? "";
  if (takesNoWords(command)) return unexpectedWord(command, first, before);
  return before === "--" || !command.usage.startsWith("[options]") ? undefined : lateFlag(command, first, rest);
}

function takesNoWords({ usage }: Command): boolean {
  return usage === "" || usage === "[options]";
}

function unexpectedWord(command: Command, word: string, before: string): FlagMistake {
  // Do not print the word after `-encrypt=`: it may be a secret.
  if (before.startsWith("-") && before.endsWith("=")) {
    return { problem: `Unexpected argument after ${before}`, advice: "There must be no space after the equals sign." };
  }
  return { problem: `Unexpected argument ${JSON.stringify(word)}.`, advice: adviseOn(command, word, before) };
}

function adviseOn({ options, wordAdvice }: Command, word: string, before: string): string | undefined {
  if (/^(true|false)$/i.test(word) && flagGiven(options, before) !== undefined) return `Write ${before}=${word}.`;
  if (flagGiven(options, `-${word}`) === word) return `Did you mean -${word}?`;
  return word.startsWith("-") ? undefined : wordAdvice?.(word);
}

/**
 * Finds a flag after the first argument. If the command takes a payload, only exact flags count, because a payload may
 * begin with a dash. For other commands, misspelled flags count too.
 */
function lateFlag({ options, usage }: Command, first: string, rest: readonly string[]): FlagMistake | undefined {
  const findFlag = usage.includes("[payload]") ? flagGiven : flagMeant;
  for (const word of rest) {
    const flag = findFlag(options, word);
    if (flag === undefined) continue;
    const problem = `-${flag} must stand before ${JSON.stringify(first)}.`;
    return { problem, advice: `If it is not an option, put -- before ${JSON.stringify(first)}.` };
  }
  return undefined;
}
