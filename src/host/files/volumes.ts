/** Recognizes the volumes of a container, in the mount table of Linux. */

import { readFileSync, realpathSync } from "node:fs";

/**
 * Matches the mounts that do not outlive their container: a tmpfs, an `emptyDir` of Kubernetes, and the anonymous
 * volume that a container engine creates for an image's `VOLUME`.
 */
const temporary = / - tmpfs |kubernetes\.io~empty-dir|\/[\da-f]{64}\/_data /;

/** True if the path is the mount point of a volume that outlives the container. */
export function isLastingVolume(path: string): boolean {
  try {
    return hasLastingMount(readFileSync("/proc/self/mountinfo", "utf8"), realpathSync(path));
  } catch {
    return false;
  }
}

export function hasLastingMount(mountinfo: string, path: string): boolean {
  const escaped = path.replace(
    /[ \t\n\\]/g,
    (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );
  const mount = mountinfo.split("\n").findLast((line) => line.split(" ")[4] === escaped);
  return mount !== undefined && !temporary.test(mount);
}
