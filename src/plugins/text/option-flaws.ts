/**
 * Options that are valid, but do not do what the operator expects. A command cannot add such a flaw. A saved file that
 * has one still loads, because a plugin that does not start would do more harm.
 */

/** @internal */
export interface OptionFlaw {
  /** Says what is wrong. */
  readonly sentence: string;
  /** Identifies each flawed setting by its place and value. These strings can contain secrets. */
  readonly settings: readonly string[];
}

/** Returns the flaws with a setting that was not flawed before. So an old flaw does not block other changes. */
export function findNewFlaws(before: readonly OptionFlaw[], after: readonly OptionFlaw[]): OptionFlaw[] {
  const old = new Set(before.flatMap(({ settings }) => settings));
  return after.filter(({ settings }) => settings.some((setting) => !old.has(setting)));
}
