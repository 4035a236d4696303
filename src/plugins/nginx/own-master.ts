/** Finds the master process of the nginx that reads a given file. A machine can run several, also in containers. */

import { readdir, readFile, stat } from "node:fs/promises";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { commandOf } from "../balancer/child-program.ts";
import { fitsGlob } from "../shared/glob.ts";
import { findMasters } from "./workers.ts";

/** Beyond this number of files, it stays unknown what a configuration includes. */
const filesMax = 4_096;

/**
 * Returns the masters whose configuration includes `file`. If that is unknown, it returns the only master that may do
 * so. `defaultConfig` is the file that nginx reads without `-c`.
 */
export async function findOwnMasters(file: string, defaultConfig: string | undefined): Promise<readonly number[]> {
  const masters = await findMasters();
  const verdicts = await Promise.all(masters.map((pid) => reads(pid, file, defaultConfig).catch(() => undefined)));
  const own = masters.filter((_, index) => verdicts[index] === true);
  const possible = masters.filter((_, index) => verdicts[index] === undefined);
  return own.length > 0 || possible.length > 1 ? own : possible;
}

/** Returns the patterns of the directives `include` in a file of nginx. */
export function includesIn(text: string): readonly string[] {
  const tokens = text.match(/#.*|"[^"]*"?|'[^']*'?|[;{}]|[^\s;{}]+/g)?.filter((token) => !token.startsWith("#")) ?? [];
  const begins = (index: number) => index === 0 || /^[;{}]$/.test(tokens[index - 1]!);
  return tokens.flatMap((token, index) =>
    token === "include" && begins(index) && tokens[index + 2] === ";"
      ? tokens[index + 1]!.replace(/^["']|["']$/g, "")
      : [],
  );
}

/** Resolves to undefined, or rejects, if this user cannot tell. */
async function reads(pid: number, file: string, defaultConfig: string | undefined): Promise<boolean | undefined> {
  const command = (await commandOf(pid)).replaceAll("\0", " ");
  const [config = defaultConfig, prefix = ""] = [/ -c ?(\S+)/, / -p ?(\S+)/].map((flag) => flag.exec(command)?.[1]);
  if (config === undefined || !(isAbsolute(config) || isAbsolute(prefix))) return undefined;
  const main = resolve(prefix, config);
  const root = await rootOf(pid);
  const wanted = await stat(file);
  const paths = new Set([main]);
  let isComplete = true;
  const lose = () => {
    isComplete = false;
    return undefined;
  };
  for (const path of paths) {
    if (paths.size > filesMax) return undefined;
    const found = await stat(root + path).catch(lose);
    if (found?.ino === wanted.ino && found.dev === wanted.dev) return true;
    const text = found?.isFile() ? await readFile(root + path, "utf8").catch(lose) : undefined;
    for (const pattern of includesIn(text ?? ""))
      for (const one of (await expand(root, resolve(dirname(main), pattern)).catch(lose)) ?? []) paths.add(one);
  }
  return isComplete ? false : undefined;
}

/** Returns what to put before a path of that process. Only root can look into its file system. */
async function rootOf(pid: number): Promise<string> {
  const root = `/proc/${pid}/root`;
  if (await stat(`${root}/`).then(Boolean, () => false)) return root;
  if (/^NSpid:\s+\d+\s+\d/m.test(await readFile(`/proc/${pid}/status`, "utf8")))
    throw new Error("it is in a container");
  return "";
}

async function expand(root: string, pattern: string): Promise<readonly string[]> {
  let paths = ["/"];
  for (const part of pattern.split("/").slice(1)) {
    // A set such as [0-9] stands for one character.
    const glob = part.replace(/\[[^\]]*\]/g, "?");
    const namesIn = async (folder: string) =>
      /[*?]/.test(glob)
        ? (await readdir(root + folder).catch(ifMissing)).filter((name) => fitsGlob(glob, name))
        : [part];
    paths = (
      await Promise.all(paths.map(async (folder) => (await namesIn(folder)).map((name) => join(folder, name))))
    ).flat();
  }
  return paths;
}

function ifMissing(error: NodeJS.ErrnoException): readonly string[] {
  if (error.code === "ENOENT" || error.code === "ENOTDIR") return [];
  throw error;
}
