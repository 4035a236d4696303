/**
 * Changes the folder of npm packages so that the change can be taken back, even after a crash. npm works on a copy,
 * `packages.next`. That copy then takes the folder's place, and `packages.previous` stays until the new code runs.
 */

import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { cp, rm } from "node:fs/promises";
import { SerfError } from "../base/errors.ts";
import { describeFileFailure } from "../host/files/file-failure.ts";
import { followLinks } from "../host/files/follow-links.ts";
import { moveFolder } from "../host/files/replace-file.ts";
import { installPackage } from "./npm.ts";

const wholly = { recursive: true, force: true } as const;

export class PackageChange {
  readonly folder: string;
  /** The changed copy, until `apply`. It lies beside the folder, because npm saves relative paths of tarballs. */
  readonly next: string;
  private readonly previous: string;

  constructor(folder: string) {
    this.folder = followLinks(folder);
    this.next = `${this.folder}.next`;
    this.previous = `${this.folder}.previous`;
  }

  /** Installs a package into the copy, and resolves to its name. Rejects with PLUGIN_FAILED or PLUGIN_FILE_FAILED. */
  async prepare(spec: string): Promise<string> {
    try {
      await rm(this.next, wholly);
      mkdirSync(this.next, { recursive: true, mode: 0o700 });
      if (existsSync(this.folder))
        await cp(this.folder, this.next, { recursive: true, verbatimSymlinks: true, preserveTimestamps: true });
    } catch (error) {
      throw new SerfError("PLUGIN_FILE_FAILED", describeFileFailure(error), { cause: error });
    }
    return installPackage(spec, this.next);
  }

  apply(): void {
    mkdirSync(this.folder, { recursive: true, mode: 0o700 });
    moveFolder(this.folder, this.previous);
    moveFolder(this.next, this.folder);
  }

  /** Makes the change final. */
  confirm(): void {
    moveFolder(this.previous, this.next);
  }

  /** Takes back a change that was applied and not confirmed. Returns whether there was one. */
  undo(): boolean {
    if (!existsSync(this.previous)) return false;
    rmSync(this.folder, wholly);
    if (readdirSync(this.previous).length === 0) rmSync(this.previous, wholly);
    else moveFolder(this.previous, this.folder);
    return true;
  }

  /** Removes the copy that is not in use. Never rejects. */
  async cleanUp(): Promise<void> {
    await rm(this.next, wholly).catch(() => undefined);
  }
}
