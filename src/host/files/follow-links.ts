import { readlinkSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";

/** The most symbolic links that Linux follows in one path. */
const linksMax = 40;

/**
 * Returns the final target of a symbolic link, even if the target does not exist. Returns any other path unchanged.
 * Callers replace a file by a rename. They rename onto the target, so that an operator's link is not overwritten.
 */
export function followLinks(path: string): string {
  let target = path;
  for (let links = 0; links < linksMax; links++) {
    const next = readLink(target);
    if (next === undefined) return target;
    // A ".." in a link is relative to the link's real directory, even if `target` leads through a linked one.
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
