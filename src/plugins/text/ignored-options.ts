/** Finds options that an operator has set, but that other options leave without an effect. */

import { differsFromDefault, keyOf } from "../../base/options/keyed-options.ts";
import type { OptionDeclarations, ResolvedOptions } from "../../base/options/options.ts";
import type { OptionFlaw } from "../text/option-flaws.ts";

/** A situation in which some options have no effect. */
export interface IgnoreRule<D extends OptionDeclarations> {
  readonly applies: boolean;
  readonly names: readonly (keyof D & string)[];
  /** The end of the sentence "... has no effect", such as "without listen". */
  readonly when: string;
}

/** Returns a flaw for each rule that applies to an option with another value than its default. */
export function findIgnored<D extends OptionDeclarations>(
  declarations: D,
  options: NoInfer<ResolvedOptions<D>>,
  rules: readonly NoInfer<IgnoreRule<D>>[],
): OptionFlaw[] {
  return rules.flatMap(({ applies, names, when }) => {
    const set = names.filter((name) => applies && differsFromDefault(declarations[name]!, options[name]));
    const keys = set.map((name) => keyOf(name, declarations[name]!));
    if (keys.length === 0) return [];
    return {
      sentence: `${keys.join(", ")} ${keys.length === 1 ? "has" : "have"} no effect ${when}`,
      settings: set.map((name) => JSON.stringify([name, options[name]])),
    };
  });
}

/** Like `findIgnored`, for each object of the list option `key`. */
export function findIgnoredInList<D extends OptionDeclarations>(
  key: string,
  fields: D,
  entries: readonly NoInfer<ResolvedOptions<D>>[],
  rulesFor: (entry: ResolvedOptions<D>) => readonly NoInfer<IgnoreRule<D>>[],
): OptionFlaw[] {
  return entries.flatMap((entry, index) =>
    findIgnored(fields, entry, rulesFor(entry)).map(({ sentence, settings }) => ({
      sentence: `${key}, entry ${index + 1}: ${sentence}`,
      // The entry's number would change if the operator removes an entry before it.
      settings: settings.map((setting) => JSON.stringify([key, entry["name"], setting])),
    })),
  );
}
