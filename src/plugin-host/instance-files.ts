/** The plugin directories, which hold one JSON file per plugin instance. */

import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import * as v from "valibot";
import { readStateFile, writeStateFile } from "../agent/data-dir/state-file.ts";
import { SerfError } from "../base/errors.ts";
import { describeFileFailure } from "../host/files/file-failure.ts";
import { readJsonFile } from "../host/files/json-file.ts";
import { listJsonFiles } from "../host/files/list-json-files.ts";
import { makePrivateDirectory, removeFile, writeFileWhole } from "../host/files/replace-file.ts";
import { isPluginName } from "../plugins/runtime/declaration.ts";
import type { AnnouncedBalancer } from "../services/consumers/balancer-tag.ts";
import type { InstanceConfig, InstanceOrigin } from "./instance-config.ts";
import type { PluginFolders } from "./plugin-folders.ts";

/** Only the owner may read the files, because options can hold secrets. */
const fileMode = 0o600;
const filesMax = 256;
const balancerSchema = v.object({
  frontend: v.string(),
  services: v.array(v.string()),
  ports: v.optional(v.array(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)))),
});

/** A file that does not describe a valid plugin instance. */
export interface BrokenFile {
  readonly name: string;
  readonly problem: string;
}

export interface InstanceFileContents {
  readonly configs: readonly InstanceConfig[];
  readonly broken: readonly BrokenFile[];
}

export class InstanceFiles {
  private readonly folders: readonly string[];
  private readonly home: string;

  constructor({ all, home }: PluginFolders) {
    this.folders = all;
    this.home = home;
  }

  /** Returns all plugin instances in alphabetical order. A missing folder has none. Throws PLUGIN_FILE_FAILED. */
  read(): InstanceFileContents {
    const configs: InstanceConfig[] = [];
    const broken: BrokenFile[] = [];
    const files = this.folders.flatMap((folder) => this.listFiles(folder));
    for (const file of new Set(files.map((path) => basename(path)).sort())) {
      const name = basename(file, ".json");
      const config = this.readFile(name);
      if ("problem" in config) broken.push(config);
      else configs.push(config);
    }
    return { configs, broken };
  }

  /** Writes the file of a plugin instance. On failure, throws PLUGIN_FILE_FAILED and keeps the previous content. */
  write(config: InstanceConfig): void {
    const { name, enabled, options } = config;
    const text = `${JSON.stringify({ ...codeKeysOf(config), enabled, options }, undefined, 2)}\n`;
    try {
      makePrivateDirectory(this.folderOf(name));
    } catch (error) {
      throw fileError(describeFileFailure(error));
    }
    const problem = writeFileWhole(this.pathOf(name), text, fileMode);
    if (problem !== undefined) throw fileError(problem);
  }

  /** Returns the saved copy of the last configuration with which the plugin instance's balancer served its pools. */
  readServed(name: string): InstanceConfig | undefined {
    const config = this.readFile(name, this.servedPathOf(name));
    return "problem" in config ? undefined : config;
  }

  /** Saves or removes the copy that `readServed` returns. The copy is not essential, so failures are ignored. */
  writeServed(name: string, config: InstanceConfig | undefined): void {
    const path = this.servedPathOf(name);
    try {
      if (config === undefined) removeFile(path);
      else writeFileWhole(path, JSON.stringify({ ...codeKeysOf(config), options: config.options }), fileMode);
    } catch {}
  }

  /** Returns the balancer that the plugin instance last announced, or undefined if the saved file is damaged. */
  readBalancer(name: string): AnnouncedBalancer | undefined {
    try {
      return readStateFile(this.balancerPathOf(name), { what: "note", schema: balancerSchema, hint: "" });
    } catch {
      return undefined;
    }
  }

  /** Saves or removes the file that `readBalancer` reads. The file is not essential, so failures are ignored. */
  writeBalancer(name: string, balancer: AnnouncedBalancer | undefined): void {
    const path = this.balancerPathOf(name);
    if (balancer !== undefined || existsSync(path)) writeStateFile(path, balancer);
  }

  /** Deletes the file of a plugin instance. Throws PLUGIN_FILE_FAILED. */
  remove(name: string): void {
    try {
      for (const folder of this.folders) removeFile(join(folder, `${name}.json`));
    } catch (error) {
      throw fileError(describeFileFailure(error));
    }
  }

  /** Creates and returns the data folder of a plugin instance. Throws PLUGIN_FILE_FAILED. */
  dataFolder(name: string): string {
    const folder = this.dataFolderOf(name);
    try {
      makePrivateDirectory(folder);
    } catch (error) {
      throw fileError(describeFileFailure(error));
    }
    return folder;
  }

  /** Returns the folder with a plugin instance's npm package or, without a name, the folder for new packages. */
  packagesFolder(name?: string): string {
    return join(name === undefined ? this.home : this.folderOf(name), "packages");
  }

  get allPackagesFolders(): string[] {
    return this.folders.map((folder) => join(folder, "packages"));
  }

  pathOf(name: string): string {
    return join(this.folderOf(name), `${name}.json`);
  }

  dataFolderOf(name: string): string {
    return join(this.findFolderContaining(join("data", name)), "data", name);
  }

  private servedPathOf(name: string): string {
    return join(this.dataFolderOf(name), "served.json");
  }

  private balancerPathOf(name: string): string {
    return join(this.dataFolderOf(name), "serf-balancer");
  }

  private folderOf(name: string): string {
    return this.findFolderContaining(`${name}.json`);
  }

  private findFolderContaining(entry: string): string {
    return this.folders.find((folder) => existsSync(join(folder, entry))) ?? this.home;
  }

  private listFiles(folder: string): readonly string[] {
    try {
      const files = listJsonFiles(folder);
      if (files.length > filesMax) throw fileError(`${folder} contains more than ${filesMax} files`);
      return files;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error instanceof SerfError ? error : fileError(describeFileFailure(error));
    }
  }

  private readFile(name: string, path = this.pathOf(name)): InstanceConfig | BrokenFile {
    const broken = (problem: string): BrokenFile => ({ name, problem: `${path}: ${problem}` });
    if (!isPluginName(name)) return broken("invalid instance name. Use 1 to 32 lower-case letters, digits and dashes");
    let json: ReturnType<typeof readJsonFile>;
    try {
      json = readJsonFile(path);
    } catch (error) {
      return broken(describeFileFailure(error));
    }
    if ("problem" in json) return broken(json.problem);
    const config = readConfig(name, json.value);
    return typeof config === "string" ? broken(config) : config;
  }
}

/** Returns the keys of a file that name the plugin's code. */
function codeKeysOf({ plugin, origin: { kind: _, ...from } }: InstanceConfig) {
  return { plugin, ...from };
}

const knownKeys = ["plugin", "folder", "package", "enabled", "options"];

/** Returns the configuration, or a description of what is wrong with it. */
function readConfig(name: string, json: unknown): InstanceConfig | string {
  if (!isObject(json)) return "must be one JSON object";
  const unknown = Object.keys(json).find((key) => !knownKeys.includes(key));
  if (unknown !== undefined) return `unknown key ${JSON.stringify(unknown)}; options belong into "options"`;
  const { plugin, folder, package: fromPackage, enabled = true, options = {} } = json;
  if (typeof plugin !== "string" || !isPluginName(plugin)) return `"plugin" must be the name of a plugin`;
  if (typeof enabled !== "boolean") return `"enabled" must be true or false`;
  if (!isObject(options)) return `"options" must be an object`;
  const origin = readOrigin(folder, fromPackage);
  return typeof origin === "string" ? origin : { name, plugin, origin, enabled, options };
}

function readOrigin(folder: unknown, fromPackage: unknown): InstanceOrigin | string {
  if (folder === undefined && fromPackage === undefined) return { kind: "built-in" };
  if (folder !== undefined && fromPackage !== undefined) return `"folder" and "package" exclude each other`;
  if (typeof folder === "string") return { kind: "folder", folder };
  return typeof fromPackage === "string"
    ? { kind: "package", package: fromPackage }
    : `"folder" and "package" must be strings`;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function fileError(problem: string): SerfError {
  return new SerfError("PLUGIN_FILE_FAILED", problem);
}
