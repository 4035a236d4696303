/** Finds the module of a plugin from the built-in name, path or npm package that the operator has given. */

import { existsSync, statSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { messageOf, SerfError } from "../base/errors.ts";
import { readJsonFile } from "../host/files/json-file.ts";
import type { PluginSource } from "../plugins/thread/messages.ts";
import type { InstanceConfig, InstanceOrigin } from "./instance-config.ts";

/** The module names to try in a folder whose package.json names no module. */
const usualEntries = [
  "index.js",
  "index.mjs",
  "index.cjs",
  "plugin.js",
  "plugin.mjs",
  "plugin.cjs",
  "index.ts",
  "plugin.ts",
];
const importConditions = ["import", "node", "default"];
const requireConditions = ["module-sync", "require", "node", "default"];

/** Returns a plugin instance's module. Throws PLUGIN_INVALID if it is missing. npm packages are in `packagesFolder`. */
export function sourceOf({ plugin, origin }: InstanceConfig, packagesFolder: string | undefined): PluginSource {
  if (origin.kind === "built-in") return { kind: "built-in", name: plugin };
  return { kind: "file", path: findEntry(codePathOf(origin, packagesFolder)) };
}

export function codePathOf(origin: Exclude<InstanceOrigin, { kind: "built-in" }>, packagesFolder = ""): string {
  return origin.kind === "folder" ? origin.folder : join(packagesFolder, "node_modules", origin.package);
}

/** Returns the module in a folder, or the path itself if it is a file. */
export function findEntry(path: string): string {
  if (!isAbsolute(path))
    throw new SerfError("PLUGIN_INVALID", `Cannot read the plugin ${path}: the path must be absolute`);
  const stat = statSync(path, { throwIfNoEntry: false });
  if (stat === undefined)
    throw new SerfError("PLUGIN_INVALID", `Cannot read the plugin ${path}: no such file or directory`);
  if (!stat.isDirectory()) return path;
  const named = entryOfPackage(path);
  if (named !== undefined) return named;
  const found = usualEntries.find((entry) => existsSync(join(path, entry)));
  if (found !== undefined) return join(path, found);
  throw new SerfError(
    "PLUGIN_INVALID",
    `Cannot find a plugin in ${path}: it needs ${usualEntries[0]}, or a package.json with "exports" or "main"`,
  );
}

function entryOfPackage(folder: string): string | undefined {
  const path = join(folder, "package.json");
  if (!existsSync(path)) return undefined;
  try {
    const json = readJsonFile(path);
    if ("problem" in json) throw new Error(json.problem);
    const { exports, main } = json.value as { exports?: unknown; main?: unknown };
    const exported = entryOfExports(exports, importConditions) ?? entryOfExports(exports, requireConditions);
    if (exported !== undefined) return resolve(folder, exported);
    return typeof main === "string" && main !== "" ? entryOfMain(resolve(folder, main), folder) : undefined;
  } catch (error) {
    throw new SerfError("PLUGIN_INVALID", `${path}: ${messageOf(error)}`);
  }
}

/** As in Node, `main` can lack the extension, name a folder, or be wrong if the package has an index.js. */
function entryOfMain(main: string, folder: string): string {
  const candidates = [main, `${main}.js`, join(main, "index.js"), join(folder, "index.js")];
  const isFile = (path: string) => existsSync(path) && statSync(path).isFile();
  return candidates.find(isFile) ?? main;
}

/**
 * Resolves the `exports` of a package.json: a string, the first usable entry of a list, or the first matching
 * condition. If the package exports several paths, the path "." is used.
 */
function entryOfExports(exports: unknown, conditions: readonly string[]): string | undefined {
  if (typeof exports === "string") return exports;
  if (typeof exports !== "object" || exports === null) return undefined;
  if ("." in exports) return entryOfExports(exports["."], conditions);
  for (const [condition, target] of Object.entries(exports)) {
    if (!Array.isArray(exports) && !conditions.includes(condition)) continue;
    const entry = entryOfExports(target, conditions);
    if (entry !== undefined) return entry;
  }
  return undefined;
}
