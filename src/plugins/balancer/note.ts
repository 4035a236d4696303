/** The one note about what a load balancer has loaded. It describes the program, and so outlasts the instance. */

import * as v from "valibot";
import { type OptionDeclarations, resolveOptions } from "../../base/options/options.ts";
import { type NoteFolder, readNote, saveNote } from "../files/notes.ts";
import { digestOf } from "../members/known-members.ts";
import type { State } from "./reconciler.ts";

/** After a downgrade, 0.4.0 replaces a note of this name, so that it cannot be out of date at the next upgrade. */
export const noteName = "pools.json";

export interface Note<O> extends State<O> {
  /** The options with which the instance was disabled or removed, until it has started again. */
  readonly retired?: O | undefined;
}

/** Adds the defaults of options that were saved without them. */
export function savedOptions(declarations: OptionDeclarations) {
  return v.pipe(
    v.record(v.string(), v.unknown()),
    v.transform((saved) => resolveOptions(declarations, saved)),
  );
}

/** Returns undefined if there is none for this file. It is empty if another program has written `text` since. */
export async function readOwnNote<O>(
  folder: NoteFolder,
  config: string,
  declarations: OptionDeclarations,
  text: string | undefined,
): Promise<Note<O> | undefined> {
  const options = savedOptions(declarations);
  const inputs = v.optional(v.object({ options, template: v.string(), certificates: v.string() }));
  const pending = v.object({ inputs, mayStay: v.boolean(), before: v.string(), worker: v.optional(v.number()) });
  const schema = v.object({
    format: v.literal(2),
    config: v.literal(config),
    applied: inputs,
    digest: v.optional(v.string()),
    pending: v.optional(pending),
    retired: v.optional(options),
  });
  const note = (await readNote(folder, noteName, schema)) as Note<O> | undefined;
  return note && !note.pending && text && note.digest !== digestOf(text) ? {} : note;
}

export function saveOwnNote<O>(folder: NoteFolder, config: string, note: Note<O>): Promise<void> {
  return saveNote(folder, noteName, { format: 2, config, ...note });
}
