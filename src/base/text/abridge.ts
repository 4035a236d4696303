/** Replaces the end of a long list by the entry "95 more". */
export function abridge(names: readonly string[], shownMax = 5): readonly string[] {
  return names.length > shownMax ? [...names.slice(0, shownMax), `${names.length - shownMax} more`] : names;
}

/** Returns "a, b, c", or "a, b, c and 95 more" if there are more than `shownMax` names. */
export function listAbridged(names: readonly string[], shownMax: number, separator = ", ", last = " and "): string {
  const shown = names.slice(0, shownMax).join(separator);
  return names.length > shownMax ? `${shown}${last}${names.length - shownMax} more` : shown;
}
