/** The files whose reader has not been notified since they changed. The debt outlasts the process and its options. */

import * as v from "valibot";
import { type NoteFolder, readNote, saveNote } from "./notes.ts";

const noteName = "reloads.json";

export class OwedReloads {
  private readonly folder: NoteFolder;
  /** Resolves when the last change is saved. */
  private paths: Promise<readonly string[]> | undefined;

  constructor(folder: NoteFolder) {
    this.folder = folder;
  }

  async has(path: string): Promise<boolean> {
    return (await this.list()).includes(path);
  }

  async set(path: string, isOwed: boolean): Promise<undefined> {
    this.paths = this.list().then(async (before) => {
      if (before.includes(path) === isOwed) return before;
      const paths = isOwed ? [...before, path] : before.filter((one) => one !== path);
      await saveNote(this.folder, noteName, paths.length > 0 ? paths : undefined);
      return paths;
    });
    await this.paths;
  }

  private list(): Promise<readonly string[]> {
    this.paths ??= readNote(this.folder, noteName, v.array(v.string())).then((saved) => saved ?? []);
    return this.paths;
  }
}
