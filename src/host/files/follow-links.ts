import { readlinkSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";

/** The limit of Linux. */
const linksMax = 40;

/**
 * Returns the final target of a symbolic link, even if the target does not exist. Returns any other path unchanged.
 * Files are replaced by renaming another file. Replacing the target keeps the link that an operator created.
 */
export function followLinks(path: string): string {
  let target = path;
  for (let links = 0; links < linksMax; links++) {
    const next = readLink(target);
    if (next === undefined) return target;
    // ".." in a link leads out of the real directory, also if the path reaches that by another link.
    target = resolve(realpathSync(dirname(target)), next);
  }
  return path;
}

/** True for a device or a pipe, such as /dev/null. It must not be replaced by a file. */
export function isDevice(path: string): boolean {
  const found = statSync(path, { throwIfNoEntry: false });
  return found !== undefined && !found.isFile() && !found.isDirectory();
}

function readLink(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch {
    return undefined;
  }
}

/** True if both paths lead to one file or directory that exists. */
export function isSameFile(one: string, other: string): boolean {
  try {
    const a = statSync(one, { bigint: true });
    const b = statSync(other, { bigint: true });
    return a.dev === b.dev && a.ino === b.ino;
  } catch {
    return false;
  }
}
