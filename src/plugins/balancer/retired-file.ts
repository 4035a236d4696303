/**
 * A load balancer's file and options when its instance was disabled or removed, until an instance of that name has
 * started. The file itself stays, because it has the servers for an `enable` before the join.
 */

import * as v from "valibot";
import { type NoteFolder, readNote, saveNote } from "../shared/notes.ts";

const noteName = "retired.json";
/** `options` is JSON. */
const noteSchema = v.object({ text: v.string(), options: v.string() });

type Retired = v.InferOutput<typeof noteSchema>;

export function readRetired(folder: NoteFolder): Promise<Retired | undefined> {
  return readNote(folder, noteName, noteSchema);
}

/** Removes the note if `retired` is undefined. */
export function saveRetired(folder: NoteFolder, retired: Retired | undefined): Promise<void> {
  return saveNote(folder, noteName, retired);
}
