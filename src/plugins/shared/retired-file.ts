/**
 * The content of a load balancer's file when its instance was disabled or removed. The file itself stays, because it has
 * the servers for an `enable` before the join.
 */

import * as v from "valibot";
import { type NoteFolder, readNote, saveNote } from "./notes.ts";

const noteName = "retired.json";

export async function readRetiredText(folder: NoteFolder): Promise<string | undefined> {
  return (await readNote(folder, noteName, v.object({ text: v.string() })))?.text;
}

/** Removes the note if `text` is undefined. */
export function saveRetiredText(folder: NoteFolder, text: string | undefined): Promise<void> {
  return saveNote(folder, noteName, text === undefined ? undefined : { text });
}
