/** Edits the tests of a release before they run. `races.ts` and `differences.ts` list the edits. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isAtLeast, releases } from "./builds.ts";

/** The file is below `test`. No change may drop an assertion. */
export type Change = readonly [versions: readonly string[], file: string, released: string | RegExp, mended: string];

/** Returns the releases from `oldest` to `newest`, with both. */
export function between(oldest: string, newest: string): string[] {
  const versions = releases.map(({ version }) => version);
  return versions.filter((version) => isAtLeast(version, oldest) && isAtLeast(newest, version));
}

/** Makes the changes that name the version. Returns a problem for each change that has matched nothing. */
export function applyChanges(folder: string, version: string, changes: readonly Change[]): string[] {
  const problems: string[] = [];
  for (const [, file, released, mended] of changes.filter(([versions]) => versions.includes(version))) {
    // Before 0.4.0, some of the tests with real processes were in `e2e`.
    const path = [file, file.replace(/^interop/, "e2e")].map((name) => join(folder, "test", name)).find(existsSync);
    const text = path === undefined ? "" : readFileSync(path, "utf8");
    const changed = text.replace(released, mended);
    if (changed === text) problems.push(`Matches nothing in test/${file} of ${version}: ${released}`);
    else writeFileSync(path!, changed);
  }
  return problems;
}
