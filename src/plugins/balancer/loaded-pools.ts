/**
 * The options of the pools that a load balancer has loaded. While it does not load new ones, these go on choosing its
 * servers. Otherwise the clients of an old address would reach the service that was meant for a new one.
 * The note describes the program, and so stays when the instance is disabled or removed.
 */

import * as v from "valibot";
import { type OptionDeclarations, resolveOptions } from "../../base/options.ts";
import { type NoteFolder, readNote, saveNote } from "../shared/notes.ts";

const noteName = "pools.json";

export class LoadedPools {
  /** Undefined if they are today's options, or unknown. */
  former: object | undefined;
  private readonly folder: NoteFolder;
  private readonly config: string;
  private readonly declarations: OptionDeclarations;
  private readonly wanted: object;
  private isSaved = false;

  /** `declarations` names those of the plugin's `options` that describe pools. */
  constructor(folder: NoteFolder, config: string, declarations: OptionDeclarations, options: object) {
    this.folder = folder;
    this.config = config;
    this.declarations = declarations;
    const own = Object.entries(options).filter(([name]) => Object.hasOwn(declarations, name));
    this.wanted = resolveOptions(declarations, Object.fromEntries(own));
  }

  /** False after an upgrade from a version that did not save them. */
  get isKnown(): boolean {
    return this.isSaved || this.former !== undefined;
  }

  /** With `isOutdated`, another program has written the file since, such as an earlier version after a rollback. */
  async resume(isOutdated: boolean): Promise<void> {
    if (isOutdated) return saveNote(this.folder, noteName, undefined);
    const options = v.pipe(
      v.record(v.string(), v.unknown()),
      v.transform((saved) => resolveOptions(this.declarations, saved)),
    );
    const note = await readNote(this.folder, noteName, v.object({ config: v.literal(this.config), options }));
    this.isSaved = JSON.stringify(note?.options) === JSON.stringify(this.wanted);
    this.former = this.isSaved ? undefined : note?.options;
  }

  /** The program has loaded today's options. */
  async confirm(): Promise<void> {
    this.former = undefined;
    if (!this.isSaved) await saveNote(this.folder, noteName, { config: this.config, options: this.wanted });
    this.isSaved = true;
  }
}
