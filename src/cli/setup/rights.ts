/**
 * Root must open nothing inside a folder that the user `serf` can write. That user could replace a file there by a
 * link, and so make root read or overwrite any file of the machine.
 */

import { lstatSync, readlinkSync } from "node:fs";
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
  const writable = listFoldersOnTheWay(path).find((folder) => {
    const { uid, gid, mode } = lstatSync(folder);
    // In a sticky folder such as /tmp, a user cannot replace the files of others.
    const isShared = (mode & 0o1000) === 0 && (mode & (gid === agentUser.gid ? 0o022 : 0o002)) !== 0;
    return uid === agentUser.uid || isShared;
  });
  if (writable !== undefined)
    throw new SetupError(
      `root must not open ${path}, because the user serf can write ${writable}.`,
      "Use a folder that only root can write, and repeat the command.",
    );
}

/** Returns each existing folder that the system looks into when it opens `path`. */
function listFoldersOnTheWay(path: string): string[] {
  const folders: string[] = [];
  const names = (path.startsWith(sep) ? path : `${resolve()}${sep}${path}`).split(sep);
  let folder: string = sep;
  for (let links = 0; names.length > 0 && links <= linksMax;) {
    const name = names.shift()!;
    folders.push(folder);
    const next = name === ".." ? dirname(folder) : join(folder, name);
    const entry = lstatSync(next, { throwIfNoEntry: false });
    if (entry?.isSymbolicLink()) {
      const target = readlinkSync(next);
      names.unshift(...target.split(sep));
      if (target.startsWith(sep)) folder = sep;
      links++;
    } else if (entry?.isDirectory()) folder = next;
    else break;
  }
  return folders;
}
