/** Keeps the notes of the roster for the next process of the plugin. Without a data folder, there are none. */

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as v from "valibot";
import type { PluginContext } from "../plugin.ts";
import { writeFileChecked } from "../shared/checked-file.ts";
import type { RosterNotes } from "./roster.ts";

type Surroundings = Pick<PluginContext, "dataDirectory">;

const fileName = "roster.json";
const setting = v.object({
  admin: v.picklist(["ready", "drain", "maint"]),
  weight: v.number(),
  configuredWeight: v.optional(v.number()),
});
const schema = v.object({ drained: v.array(v.string()), settings: v.array(v.tuple([v.string(), setting])) });

/** Leaves empty notes behind: after a crash, the old ones would be out of date. */
export async function takeSavedNotes(context: Surroundings): Promise<RosterNotes | undefined> {
  const notes = await context
    .dataDirectory()
    .then(async (folder) => v.parse(schema, JSON.parse(await readFile(join(folder, fileName), "utf8"))))
    .catch(() => undefined);
  await saveNotes(context, async () => ({ drained: [], settings: [] }));
  return notes;
}

/** Never rejects: the plugin works without notes. */
export async function saveNotes(context: Surroundings, take: () => Promise<RosterNotes>): Promise<void> {
  try {
    const path = join(await context.dataDirectory(), fileName);
    await writeFileChecked({ path, content: JSON.stringify(await take()), mode: 0o600 });
  } catch {
    // There is no folder, the disk is full, or HAProxy does not answer.
  }
}
