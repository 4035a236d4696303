import { listAbridged } from "../base/text/abridge.ts";

export function sortNames(names: Iterable<string>): string[] {
  return [...new Set(names)].sort();
}

/** Returns the sorted names as a short list, such as "a, b, c, d, e and 95 more". */
export function listNames(names: Iterable<string>, shownMax = 5): string {
  return listAbridged(sortNames(names), shownMax);
}

/** Collects the names that have the same key. */
export function groupNamesByKey(pairs: readonly (readonly [key: string, name: string])[]): [string, string[]][] {
  const groups = Map.groupBy(pairs, ([key]) => key);
  return [...groups].map(([key, group]) => [key, group.map(([, name]) => name)]);
}
