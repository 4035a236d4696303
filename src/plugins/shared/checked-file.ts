/**
 * Writes files for other programs. The new content is checked first, and then replaces the old file atomically. A file
 * whose content would not change is not written.
 */

import { randomBytes } from "node:crypto";
import { type FileHandle, mkdtemp, open, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { messageOf } from "../../base/errors.ts";
import { replaceFile } from "./system.ts";

interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** A file to write. */
export interface CheckedFile {
  /** The path of the file. If it is a symbolic link, its target is replaced. */
  readonly path: string;
  readonly content: string | Uint8Array;
  /** Permissions. Default: those of the replaced file, or 0644 for a new one. */
  readonly mode?: number;
  /** User and group ids. Default: those of the replaced file, if the system permits it. */
  readonly owner?: FileOwner;
  /** Checks the new content in a temporary file beside the target. Returns the problem, or undefined. */
  readonly check?: (temporaryPath: string) => Promise<string | undefined>;
  /** Called last, without a file. If it returns a problem, the old content stays too. */
  readonly confirm?: () => Promise<string | undefined>;
  /** Writes into the existing file. A mount point, such as /etc/hosts in a container, cannot be replaced. */
  readonly inPlace?: boolean;
}

/** "unchanged": the file already had this content. "refused": the check found a problem, and the old content stays. */
export type FileOutcome =
  | { readonly kind: "written" }
  | { readonly kind: "unchanged" }
  | { readonly kind: "refused"; readonly problem: string };

const modeDefault = 0o644;

/**
 * Writes the content to a temporary file beside the target, checks it, and renames it. Rejects with errors of the
 * system. The old content then stays, except with `inPlace`.
 */
export async function writeFileChecked(file: CheckedFile): Promise<FileOutcome> {
  const { path } = file;
  const before = await statOf(path);
  const content = Buffer.from(file.content);
  const mode = file.mode ?? (before === undefined ? modeDefault : before.mode & 0o7777);
  if (
    before !== undefined &&
    (await isSame(path, content)) &&
    (before.mode & 0o7777) === mode &&
    ownerFits(file, before)
  )
    return { kind: "unchanged" };
  const owner = file.owner ?? before;
  const giveAway = (handle: FileHandle): Promise<void> =>
    owner === undefined ? Promise.resolve() : give(handle, owner, file.owner !== undefined);
  return (file.inPlace ? overwrite : replace)(file, { path, content, mode, giveAway });
}

/** The file to write, with the defaults filled in. */
interface Target {
  readonly path: string;
  readonly content: Buffer;
  readonly mode: number;
  readonly giveAway: (handle: FileHandle) => Promise<void>;
}

async function replace(file: CheckedFile, { path, content, mode, giveAway }: Target): Promise<FileOutcome> {
  // Some programs read every `*.json` or `*.cfg` file of a folder at any time, and must not find this one. A check
  // keeps the original ending, because it may depend on it.
  const ending = file.check === undefined ? ".tmp" : "";
  const problem = await replaceFile(path, {
    content,
    mode,
    temporaryFor: (target) =>
      join(dirname(target), `.serf-${randomBytes(4).toString("hex")}-${basename(target)}${ending}`),
    prepare: async (handle) => {
      await giveAway(handle);
      // A change of the owner can remove permissions, and so does the umask. Therefore set them last.
      await handle.chmod(mode);
    },
    check: async (temporary) => (await file.check?.(temporary)) ?? (await file.confirm?.()),
  });
  return problem === undefined ? { kind: "written" } : { kind: "refused", problem };
}

/** Writes into the existing file. Its folder may be read-only, so the check gets a file in another folder. */
async function overwrite(file: CheckedFile, { path, content, mode, giveAway }: Target): Promise<FileOutcome> {
  const problem = (await checkElsewhere(file, basename(path), content)) ?? (await file.confirm?.());
  if (problem !== undefined) return { kind: "refused", problem };
  const handle = await open(path, "w", mode);
  try {
    await handle.writeFile(content);
    await giveAway(handle);
    if (((await handle.stat()).mode & 0o7777) !== mode) await handle.chmod(mode);
    await handle.sync();
  } finally {
    await handle.close();
  }
  return { kind: "written" };
}

async function checkElsewhere({ check }: CheckedFile, name: string, content: Buffer): Promise<string | undefined> {
  if (check === undefined) return undefined;
  const folder = await mkdtemp(join(tmpdir(), "serf-"));
  try {
    const temporary = join(folder, name);
    await writeFile(temporary, content);
    return await check(temporary);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function statOf(path: string) {
  try {
    return await stat(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

async function isSame(path: string, content: Buffer): Promise<boolean> {
  return content.equals(await readFile(path));
}

function ownerFits({ owner }: CheckedFile, before: FileOwner): boolean {
  return owner === undefined || (owner.uid === before.uid && owner.gid === before.gid);
}

/** Changes the owner. A failure is an error only if the owner was requested: most users cannot change owners. */
async function give(handle: FileHandle, { uid, gid }: FileOwner, isRequired: boolean): Promise<void> {
  const { uid: ownUid, gid: ownGid } = await handle.stat();
  if (uid === ownUid && gid === ownGid) return;
  try {
    await handle.chown(uid, gid);
  } catch (error) {
    if (isRequired)
      throw new Error(`cannot give the file to user ${uid} and group ${gid}: ${messageOf(error)}`, { cause: error });
  }
}
