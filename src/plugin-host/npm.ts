/** Installs plugins from the package registry with the npm command that comes with Node. */

import { accessSync, constants, existsSync, lstatSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { SerfError } from "../base/errors.ts";
import { explainFileFailure } from "../host/files/file-failure.ts";
import { ChildProcesses } from "../host/processes/child-processes.ts";
import { system } from "../host/system.ts";
import type { ProcessResult } from "../plugins/plugin.ts";
import type { PluginFound } from "../rpc/plugin-actions.ts";
import { addSerfStub, findByTarball, pinInstalled, removeSerfStub } from "./package-records.ts";

const installTimeoutMs = 5 * 60_000;
const searchTimeoutMs = 30_000;
/** The npm keyword that marks a package as a plugin. */
const keyword = "serf-ts-plugin";
/** The versions of npm that crash if an entry of `overrides` is a folder. Debian 12 and 13 have npm 9.2.0. */
const versionsWithoutOverrides = /^9\.[0-2]\./;
const peerAdvice = "With npm 9.0 to 9.2, serf-ts must be an optional peer of a package. Ask its author, or upgrade npm";
const conflictAdvice = "If the package needs a newer version of another plugin, upgrade that one first";
/**
 * If npm cannot write a file, as on a full disk, it only prints this warning, and exits with 0. The error -122 is
 * EDQUOT, for which Node has no name.
 */
const unwrittenFile = /TAR_ENTRY_ERROR ((ENOSPC|EDQUOT|EFBIG|EIO|Unknown system error -122).*)/;

/**
 * Returns the package that npm has to install, or undefined if the text does not name one. Accepted are:
 * - `serf-ts-plugin-x` or `@scope/serf-ts-plugin-x`, also with `@version`
 * - any other package with the prefix `npm:`
 * - the absolute path of a tarball
 * The prefix is required so that a misspelled `haproxy` does not install an unrelated package.
 */
export function parsePackageSpec(text: string): string | undefined {
  if (isTarball(text)) return text;
  const [, prefix = "", spec = "", name = ""] =
    /^(npm:)?((?:@[a-z0-9._~-]+\/)?([a-z0-9._~][a-z0-9._~-]*)(?:@[^\s/]+)?)$/.exec(text) ?? [];
  return prefix !== "" || name.startsWith("serf-ts-plugin-") ? spec : undefined;
}

function isTarball(text: string): boolean {
  return isAbsolute(text) && /\.(tgz|tar\.gz)$/.test(text);
}

/**
 * Installs a package under `folder` and returns its name. Does not run the package's scripts. Rejects with
 * PLUGIN_FAILED and npm's own message, for instance if there is no such package or no network.
 */
export async function installPackage(spec: string, folder: string): Promise<string> {
  if (isTarball(spec)) checkReadable(spec);
  const install = ["install", "--prefix", folder, "--omit=dev", "--ignore-scripts"];
  const isLinked = lstatSync(join(folder, "node_modules/serf-ts"), { throwIfNoEntry: false })?.isSymbolicLink();
  const canOverride = !versionsWithoutOverrides.test((await runNpm(["--version"], searchTimeoutMs)).stdout);
  if (canOverride) addSerfStub(folder);
  else removeSerfStub(folder);
  pinInstalled(folder);
  // Let npm create the link to the serf-ts stub in a run of its own. npm crashes if one run both adds that link and
  // replaces a package that has serf-ts as its peer dependency.
  if (canOverride && !isLinked && existsSync(join(folder, "node_modules"))) await runNpm(install, installTimeoutMs);
  await installFresh(install, spec).catch((error: Error) => {
    const lacksSerf = !canOverride && /[/ ']serf-ts[@ ]/.test(error.message);
    const advice = lacksSerf ? peerAdvice : error.message.includes("ERESOLVE") && conflictAdvice;
    if (advice) error.message = `${error.message.replace(/\.$/, "")}. ${advice}`;
    throw error;
  });
  const name = isTarball(spec) ? findByTarball(folder, spec) : spec.replace(/(?<=.)@.*$/, "");
  if (name === undefined)
    throw new SerfError("PLUGIN_FAILED", `npm installed ${spec}, but its package name is unknown`);
  return name;
}

/**
 * Installs a package. npm's cache hides a new release for five minutes, so a tag such as `@latest` is always looked up
 * in the registry. A version comes from the cache if possible, so that a rollback works while the registry is down. If
 * the cache does not know that version (ETARGET), the registry is asked after all.
 */
async function installFresh(install: readonly string[], spec: string): Promise<ProcessResult> {
  const run = (...flags: string[]) => runNpm([...install, ...flags, "--", spec], installTimeoutMs);
  if (!isTarball(spec) && /.@(?!v\d)[a-z]/i.test(spec)) return run("--prefer-online");
  return run().catch((error: Error) =>
    error.message.includes("ETARGET") ? run("--prefer-online") : Promise.reject(error),
  );
}

function checkReadable(path: string): void {
  try {
    accessSync(path, constants.R_OK);
  } catch (error) {
    const problem = explainFileFailure("read", path, error as NodeJS.ErrnoException);
    throw new SerfError("PLUGIN_FAILED", `${problem}. The agent's user must be able to read it`, { cause: error });
  }
}

/** Removes a package, if it is installed. Rejects as `installPackage` does. */
export async function removePackage(name: string, folder: string): Promise<void> {
  await runNpm(["uninstall", "--prefix", folder, "--ignore-scripts", "--", name], installTimeoutMs);
}

/** Searches npm for plugin packages whose name or description matches `word`. Rejects as `installPackage` does. */
export async function searchPackages(word: string): Promise<PluginFound[]> {
  const terms = [`keywords:${keyword}`, ...(word === "" ? [] : [word])];
  // Without "--", npm could read a client's search word as an option, such as a registry or a path.
  const found = await runNpm(["search", "--json", "--", ...terms], searchTimeoutMs);
  const packages = JSON.parse(found.stdout) as readonly { readonly name: string; readonly description?: string }[];
  return packages.map(({ name, description = "" }) => ({ name, description, origin: "npm" }));
}

async function runNpm(args: readonly string[], timeoutMs: number): Promise<ProcessResult> {
  const childProcesses = new ChildProcesses();
  let result: ProcessResult;
  try {
    const quiet = ["--no-audit", "--no-fund", "--loglevel=warn", "--no-color"];
    result = await childProcesses.run([...system.npm, ...quiet, ...args], { timeoutMs });
  } catch (error) {
    const problem = "Cannot find the command npm. Install npm, or install the plugin from a folder";
    throw new SerfError("PLUGIN_FAILED", problem, { cause: error });
  }
  const [, unwritten] = unwrittenFile.exec(result.stderr) ?? [];
  if (unwritten !== undefined) throw new SerfError("PLUGIN_FAILED", `npm could not unpack all files: ${unwritten}`);
  if (result.exitCode === 0) return result;
  const words = `${result.stderr}\n${result.stdout}`
    .split("\n")
    .map((line) => line.replace(/^npm (error|ERR!)( code)? ?/, "").trim())
    .filter((line) => line !== "" && !/^(A complete log|npm warn)/i.test(line));
  const why = result.timedOut ? `it took longer than ${timeoutMs / 60_000} minutes` : words.slice(0, 4).join("; ");
  throw new SerfError("PLUGIN_FAILED", `npm ${args[0]} failed: ${why}`);
}
