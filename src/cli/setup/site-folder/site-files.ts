/**
 * Reads and writes the files in the sites' folders. The user `serf` owns these folders, so root does not open anything
 * in them: it sends a task to a child process that runs as that user.
 */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, posix, resolve } from "node:path";
import { text as readAll } from "node:stream/consumers";
import * as v from "valibot";
import type { AgentOptions } from "../../../agent/options/agent-options.ts";
import { messageOf } from "../../../base/errors.ts";
import { EnvFile, usesVariable, valueIn, withVariable } from "../../../compose/env-file.ts";
import { hostAddressVariable } from "../../../compose/host-address.ts";
import { writeFileWhole } from "../../../host/files/replace-file.ts";
import type { Terminal } from "../../command.ts";
import { readStoredState, type StoredState, storedState } from "../init/stored-state.ts";
import { runOrFail, type Server } from "../server.ts";

/** The subcommand of `serf site` that performs a task. It is not for operators, so the help does not show it. */
export const taskSubcommand = "perform-file-task";

/** Without COMPOSE_FILE, Compose reads the first of these files that exists. */
const composeFileDefaults = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

type Task =
  | { readonly kind: "read-agent"; readonly options: AgentOptions }
  | { readonly kind: "list"; readonly parent: string }
  | { readonly kind: "save-address"; readonly folder: string; readonly address: string }
  | ({ readonly kind: "create"; readonly folder: string } & NewSiteFiles);

interface NewSiteFiles {
  readonly address: string;
  readonly composeFile: string;
  /** The operator's variables, which replace those in `.env`. Undefined keeps the present ones. */
  readonly variables: string | undefined;
}

const siteFolders = v.array(
  v.object({
    name: v.string(),
    /** The paths of the site's Compose files, as words for a message. */
    composePaths: v.string(),
    /** The text of those files, or "". */
    composeFile: v.string(),
    /** The value of VERSION in `.env`. A deploy saves it when it has succeeded. */
    version: v.optional(v.string()),
  }),
);
export type SiteFolder = v.InferOutput<typeof siteFolders>[number];

export function usesHostAddress({ composeFile }: SiteFolder): boolean {
  return usesVariable(composeFile, hostAddressVariable);
}

export async function listSiteFolders(server: Server): Promise<readonly SiteFolder[]> {
  return v.parse(siteFolders, await sendTask(server, { kind: "list", parent: server.path("/srv") }));
}

export async function saveSiteAddress(server: Server, folder: string, address: string): Promise<void> {
  await sendTask(server, { kind: "save-address", folder, address });
}

/** Writes `.env` and `compose.yaml`. Resolves to the paths at which differing files were kept. */
export async function createSiteFiles(server: Server, folder: string, files: NewSiteFiles): Promise<string[]> {
  return v.parse(v.array(v.string()), await sendTask(server, { kind: "create", folder, ...files }));
}

export async function askForStoredState(server: Server, options: AgentOptions): Promise<StoredState> {
  return v.parse(storedState, await sendTask(server, { kind: "read-agent", options }));
}

async function sendTask(server: Server, task: Task): Promise<unknown> {
  const input = JSON.stringify(task);
  return JSON.parse(await runOrFail(server, ["serf", "site", taskSubcommand], { asAgentUser: true, input }));
}

/** The child's side. Resolves to its exit code. */
export async function serveFileTask(terminal: Terminal): Promise<number> {
  try {
    terminal.print(await performFileTask(await readAll(process.stdin)));
    return 0;
  } catch (error) {
    terminal.printError(messageOf(error));
    return 1;
  }
}

/** Takes a task as JSON, and resolves to its result as JSON. */
export async function performFileTask(json: string): Promise<string> {
  const task: Task = JSON.parse(json);
  switch (task.kind) {
    case "read-agent":
      return JSON.stringify(readStoredState(task.options));
    case "list":
      return JSON.stringify(existsSync(task.parent) ? readdirSync(task.parent).sort().map(readSite(task.parent)) : []);
    case "save-address":
      await new EnvFile(task.folder).saveVariable(hostAddressVariable, task.address);
      return "null";
    case "create":
      return JSON.stringify(await writeSite(task.folder, task));
  }
}

/** A file that the user `serf` cannot read counts as empty, because /srv can also have the folders of other programs. */
function readSite(parent: string): (name: string) => SiteFolder {
  const read = (...names: string[]) => {
    try {
      return readFileSync(resolve(parent, ...names), "latin1");
    } catch {
      return "";
    }
  };
  return (name) => {
    const variables = read(name, ".env");
    // An adopted project keeps the names of its files.
    const defaultFile = composeFileDefaults.find((file) => read(name, file) !== "") ?? "compose.yaml";
    const files = (valueIn(variables, "COMPOSE_FILE") || defaultFile).split(":");
    return {
      name,
      composePaths: files.map((file) => posix.resolve("/srv", name, file)).join(" and "),
      composeFile: files.map((file) => read(name, file)).join(""),
      version: valueIn(variables, "VERSION"),
    };
  };
}

async function writeSite(folder: string, { address, composeFile, variables }: NewSiteFiles): Promise<string[]> {
  const envFile = new EnvFile(folder);
  const kept = replaceKeepingOld(join(folder, "compose.yaml"), composeFile, 0o644);
  if (variables === undefined && existsSync(envFile.path)) await envFile.saveVariable(hostAddressVariable, address);
  else
    kept.push(...replaceKeepingOld(envFile.path, withVariable(variables ?? "", hostAddressVariable, address), 0o600));
  return kept;
}

/** Returns the path of the copy if the file had other content, which can be an edit of the operator. */
function replaceKeepingOld(path: string, text: string, mode: number): string[] {
  const write = (target: string, content: string, targetMode: number) => {
    const problem = writeFileWhole(target, content, targetMode);
    if (problem !== undefined) throw new Error(problem);
  };
  const old = existsSync(path) ? readFileSync(path, "utf8") : "";
  let copy = `${path}.old`;
  for (let number = 2; existsSync(copy); number++) copy = `${path}.old${number}`;
  const differs = old !== "" && old !== text;
  // The operator may have written a password into the old file.
  if (differs) write(copy, old, 0o600);
  write(path, text, mode);
  return differs ? [copy] : [];
}
