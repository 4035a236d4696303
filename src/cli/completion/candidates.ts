/** The commands and flags to complete, in a form that the scripts of all shells use. */

import type { Option, Suggestion } from "../../base/options/options.ts";
import type { Command } from "../command.ts";

export interface FlagCandidate {
  /** The flag with its dash, such as "-tag". */
  readonly name: string;
  /** A one-line description. */
  readonly about: string;
  /** How to complete the flag's value. Undefined for a switch, "nothing" if the value cannot be predicted. */
  readonly value: Suggestion | "nothing" | undefined;
  readonly repeats: boolean;
}

export interface CommandCandidate {
  readonly name: string;
  readonly about: string;
  readonly flags: readonly FlagCandidate[];
  /** How to complete the arguments after the flags. */
  readonly argument: Suggestion | "nothing";
  /** How to complete the second argument, keyed by the value of the first argument. */
  readonly secondArgument: Command["secondArgument"];
}

/**
 * The kinds of names that completion gets from the agent. Each has the `serf` command that lists the names, and an awk
 * program that prints the first column. For plugins, the program skips the header and a final note.
 */
export const agentLists = {
  members: { command: "members", awk: "{ print $1 }" },
  services: { command: "services", awk: "!seen[$1]++ { print $1 }" },
  instances: { command: "plugin list", awk: "!NF { exit } NR > 1 { print $1 }" },
  plugins: { command: "plugin search", awk: "!NF { exit } NR > 1 { print $1 }" },
} as const;

/** Returns the flags whose value can be the next word. */
export function flagsWithValue({ flags }: CommandCandidate): string[] {
  return flags.flatMap(({ name, value }) => (value === undefined ? [] : name));
}

export function commandCandidates(commands: readonly Command[]): CommandCandidate[] {
  return commands.map(({ name, synopsis, options, argument, secondArgument }) => ({
    name,
    about: synopsis,
    flags: [...Object.values(options).flatMap(flagCandidates), help],
    argument: argument ?? "nothing",
    secondArgument,
  }));
}

const help: FlagCandidate = { name: "-h", about: "Explain the command", value: undefined, repeats: false };

function flagCandidates({ flag, flagAlias, type, doc, suggests }: Option<unknown>): FlagCandidate[] {
  if (flag === undefined) return [];
  const about = firstSentence(doc);
  const value = type.isSwitch ? undefined : (suggests ?? choicesOf(type.name) ?? "nothing");
  const names = [flag, ...(flagAlias === undefined ? [] : [flagAlias])];
  return names.map((name) => ({ name: `-${name}`, about, value, repeats: type.merge !== undefined }));
}

/** Returns the values in a type name such as "lan | wan | local". */
function choicesOf(typeName: string): readonly string[] | undefined {
  return /^[\w-]+( \| [\w-]+)+$/.test(typeName) ? typeName.split(" | ") : undefined;
}

function firstSentence(doc: string): string {
  return doc.split(/(?<=\.) |; |: /)[0]!.replace(/\.$/, "");
}
