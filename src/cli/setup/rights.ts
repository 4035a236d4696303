/**
 * Root must open nothing inside a folder that the user `serf` can write. That user could replace a file there by a
 * link, and so make root read or overwrite any file of the machine.
 */

import { lstatSync, readlinkSync, type Stats } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import { SetupError } from "./progress.ts";
import type { Server, UserIds } from "./server.ts";

/** Linux follows no more links in one path. */
const linksMax = 40;

/** Resolves to undefined if the machine has no user `serf`. */
export async function findAgentUser(server: Server): Promise<UserIds | undefined> {
  const { stdout } = await server.run(["getent", "passwd", "serf"]);
  const [, uid, gid] = /^serf:[^:]*:(\d+):(\d+):/.exec(stdout) ?? [];
  return uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) };
}

/** Throws if `path` leads through a folder that `agentUser` can write, also by way of a link. */
export function expectOutOfReach(path: string, agentUser: UserIds): void {
  const writable = listEntriesOnTheWay(path).find(
    ({ entry, isInStickyFolder }) =>
      (entry.uid === agentUser.uid && (entry.isDirectory() || isInStickyFolder)) ||
      isShared(entry, entry.gid === agentUser.gid),
  )?.path;
  if (writable !== undefined)
    throw new SetupError(
      `root must not open ${path}, because the user serf can write ${writable}.`,
      "Use a folder that only root can write, and repeat the command.",
    );
  expectOwnLinks(path);
}

/** As root, throws if `path` leads through a link of another user. */
export function expectOwnLinks(path: string): void {
  refuseAsRoot(path, (entry) => entry.isSymbolicLink() && entry.uid !== 0);
}

/** As root, throws if any other user could change where `path` leads. */
export function expectNoOtherUser(path: string): void {
  refuseAsRoot(path, (entry) => entry.uid !== 0 || isShared(entry, entry.gid !== 0));
}

function refuseAsRoot(path: string, isOfOthers: (entry: Stats) => boolean): void {
  const found = process.geteuid?.() === 0 && listEntriesOnTheWay(path).find(({ entry }) => isOfOthers(entry));
  if (found)
    throw new SetupError(
      `root must not open ${path}, because another user controls ${found.path}.`,
      "Use a path that only root can change, and repeat the command.",
    );
}

/** True for a folder in which others than its owner can replace any file. */
function isShared(entry: Stats, groupCounts: boolean): boolean {
  return entry.isDirectory() && !isSticky(entry) && (entry.mode & (groupCounts ? 0o022 : 0o002)) !== 0;
}

/** In a sticky folder such as /tmp, users can replace only their own files. */
const isSticky = ({ mode }: Stats) => (mode & 0o1000) !== 0;

/** Returns each existing folder, link and file that the system meets when it opens `path`. */
function listEntriesOnTheWay(path: string): { path: string; entry: Stats; isInStickyFolder: boolean }[] {
  const entries = [];
  const names = (path.startsWith(sep) ? path : `${resolve()}${sep}${path}`).split(sep);
  let folder: string = sep;
  for (let links = 0; names.length > 0 && links <= linksMax;) {
    const name = names.shift()!;
    const next = name === ".." ? dirname(folder) : join(folder, name);
    const entry = lstatSync(next, { throwIfNoEntry: false });
    if (entry === undefined) break;
    entries.push({ path: next, entry, isInStickyFolder: isSticky(lstatSync(folder)) });
    if (entry.isSymbolicLink()) {
      const target = readlinkSync(next);
      names.unshift(...target.split(sep));
      if (target.startsWith(sep)) folder = sep;
      links++;
    } else if (entry.isDirectory()) folder = next;
    else break;
  }
  return entries;
}
