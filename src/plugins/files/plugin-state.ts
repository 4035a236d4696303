/** Small JSON files that keep a plugin's state across restarts. The files are optional, so no function here rejects. */

import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import * as v from "valibot";
import type { PluginContext } from "../plugin.ts";
import { writeFileChecked } from "./checked-file.ts";

export type StateFolder = Pick<PluginContext, "dataDirectory">;

/** Resolves to undefined if the state file is missing or damaged. */
export function readPluginState<T>(
  context: StateFolder,
  name: string,
  schema: v.GenericSchema<unknown, T>,
): Promise<T | undefined> {
  return context
    .dataDirectory()
    .then(async (folder) => v.parse(schema, JSON.parse(await readFile(join(folder, name), "utf8"))))
    .catch(() => undefined);
}

/** Removes the state file if `savedState` is undefined. */
export async function savePluginState(
  context: StateFolder,
  name: string,
  savedState: object | undefined,
): Promise<void> {
  try {
    const path = join(await context.dataDirectory(), name);
    if (savedState === undefined) await rm(path, { force: true });
    else await writeFileChecked({ path, content: JSON.stringify(savedState), mode: 0o600 });
  } catch {
    // There is no folder, or the disk is full.
  }
}
