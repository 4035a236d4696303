/** Finds the master process of the nginx that reads a given file. A machine can run several, also in containers. */

import { readFile, stat } from "node:fs/promises";
import { commandOf } from "../balancer/child-program.ts";
import { type ConfigTree, placeIn, readTree } from "./config-tree.ts";
import { findMasters } from "./workers.ts";

interface Master {
  readonly pid: number;
  /** Undefined if this user cannot read it. */
  readonly tree: ConfigTree | undefined;
}

/** `defaultConfig` is the file that nginx reads without `-c`. */
export async function readMasters(file: string, defaultConfig: string | undefined): Promise<readonly Master[]> {
  const treeOf = async (pid: number) => {
    const place = placeIn((await commandOf(pid)).replaceAll("\0", " "), defaultConfig);
    return place && readTree(place.main, file, await rootOf(pid));
  };
  const masters = await findMasters();
  return Promise.all(masters.map(async (pid) => ({ pid, tree: await treeOf(pid).catch(() => undefined) })));
}

/** Returns those that include the file. If that is unknown, it returns the only master that may do so. */
export function ownAmong(masters: readonly Master[]): readonly Master[] {
  const own = masters.filter(({ tree }) => tree?.hasOwn === true);
  const possible = masters.filter(({ tree }) => tree?.hasOwn === undefined);
  return own.length > 0 || possible.length > 1 ? own : possible;
}

/** Returns what to put before a path of that process. Only root can look into its file system. */
async function rootOf(pid: number): Promise<string> {
  const root = `/proc/${pid}/root`;
  if (await stat(`${root}/`).then(Boolean, () => false)) return root;
  if (await isInContainer(pid)) throw new Error("it is in a container");
  return "";
}

export async function isInContainer(pid: number): Promise<boolean> {
  return /^NSpid:\s+\d+\s+\d/m.test(await readFile(`/proc/${pid}/status`, "utf8"));
}
