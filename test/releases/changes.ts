/** Edits the tests of a release before they run. `differences.ts` lists the edits. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The file is below `test`. No change may drop an assertion. */
export type Change = readonly [versions: readonly string[], file: string, released: string | RegExp, mended: string];

/** Makes the changes that name the version. Returns a problem for each change that has matched nothing. */
export function applyChanges(folder: string, version: string, changes: readonly Change[]): string[] {
  const problems: string[] = [];
  for (const [, file, released, mended] of changes.filter(([versions]) => versions.includes(version))) {
    const path = join(folder, "test", file);
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    const changed = text.replace(released, mended);
    if (changed === text) problems.push(`Matches nothing in test/${file} of ${version}: ${released}`);
    else writeFileSync(path, changed);
  }
  return problems;
}
