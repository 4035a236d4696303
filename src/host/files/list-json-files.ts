import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns the paths of the ".json" files in a directory, in alphabetical order. Ignores files that editors and macOS
 * create next to them (".#a.json", "._a.json"). Throws the errors of the system.
 */
export function listJsonFiles(folder: string): readonly string[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith(".json") && !/^\.[#_]/.test(name))
    .sort()
    .map((name) => join(folder, name))
    .filter((path) => !isFolder(path));
}

/** A broken link counts as a file, so that reading it reports the error. */
function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
