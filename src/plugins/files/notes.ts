/** Small JSON files that an instance leaves for its next process. It must work without them, so nothing here rejects. */

import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import * as v from "valibot";
import type { PluginContext } from "../plugin.ts";
import { writeFileChecked } from "./checked-file.ts";

export type NoteFolder = Pick<PluginContext, "dataDirectory">;

/** Resolves to undefined if the note is missing or damaged. */
export function readNote<T>(
  context: NoteFolder,
  name: string,
  schema: v.GenericSchema<unknown, T>,
): Promise<T | undefined> {
  return context
    .dataDirectory()
    .then(async (folder) => v.parse(schema, JSON.parse(await readFile(join(folder, name), "utf8"))))
    .catch(() => undefined);
}

/** Removes the note if `note` is undefined. */
export async function saveNote(context: NoteFolder, name: string, note: object | undefined): Promise<void> {
  try {
    const path = join(await context.dataDirectory(), name);
    if (note === undefined) await rm(path, { force: true });
    else await writeFileChecked({ path, content: JSON.stringify(note), mode: 0o600 });
  } catch {
    // There is no folder, or the disk is full.
  }
}
