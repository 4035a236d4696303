/** Keeps the notes of the roster for the next process of the plugin. Without a data folder, there are none. */

import * as v from "valibot";
import { type NoteFolder, readNote, saveNote } from "../files/notes.ts";
import type { RosterNotes } from "./roster.ts";

const fileName = "roster.json";
const setting = v.object({
  admin: v.picklist(["ready", "drain", "maint"]),
  weight: v.number(),
  configuredWeight: v.optional(v.number()),
});
const schema = v.object({ drained: v.array(v.string()), settings: v.array(v.tuple([v.string(), setting])) });

/** Leaves empty notes behind: after a crash, the old ones would be out of date. */
export async function takeSavedNotes(context: NoteFolder): Promise<RosterNotes | undefined> {
  const notes = await readNote(context, fileName, schema);
  await saveNote(context, fileName, { drained: [], settings: [] });
  return notes;
}

export function saveNotes(context: NoteFolder, notes: RosterNotes): Promise<void> {
  return saveNote(context, fileName, notes);
}
