/**
 * Loads bundles with the code that V8 compiled when the same command last ran. V8 checks only its own version and flags,
 * and would run stale or damaged code. So a cache file begins with a checksum of the source and of that code.
 */

import { lstatSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { readInvocation } from "./process-name.ts";

/** A command that runs for longer has compiled its start by then. */
const saveAfterMs = 5_000;
const sumBytes = 4;
const loaded = new Map<string, { exports: unknown }>();

/** As `require`, for the bundles beside this one and for Node's modules. */
export function loadBundle(name: string): unknown {
  if (!name.startsWith("./")) return require(name);
  if (!loaded.has(name)) {
    const module = { exports: {} };
    compile(name).runInThisContext()(module.exports, loadBundle, module, import.meta.dirname);
    loaded.set(name, module);
  }
  return loaded.get(name)!.exports;
}

function compile(name: string): Script {
  const filename = join(import.meta.dirname, name);
  const source = readFileSync(filename);
  const sumOf = (code: Buffer) => crc32(code, crc32(source, crc32(process.version + process.arch)));
  const path = attempt(() => cachePath(name));
  const saved = attempt(() => (path && isPrivate(path) ? readFileSync(path) : undefined));
  const cachedData = attempt(() => {
    const code = saved?.subarray(sumBytes);
    return code && saved?.readUInt32LE() === sumOf(code) ? code : undefined;
  });
  const text = `(function(exports,require,module,__dirname){${source}\n})`;
  const script = new Script(text, { filename, cachedData });
  if (path === undefined || script.cachedDataRejected === false) return script;
  const save = (exitCode = 0): void => {
    process.off("exit", save);
    if (exitCode === 0) attempt(() => write(path, script.createCachedData(), sumOf));
  };
  process.on("exit", save);
  setTimeout(save, saveAfterMs).unref();
  return script;
}

/** Returns undefined or throws unless only this user and root can change the folder. */
function cachePath(bundle: string): string | undefined {
  const { HOME: home = "", XDG_CACHE_HOME: named = "", NODE_DISABLE_COMPILE_CACHE: isOff } = process.env;
  const [command = "", ...words] = readInvocation().words;
  const caches = isAbsolute(named) ? named : join(home, ".cache");
  // Help would leave a cache without the code of the command's work.
  if (isOff || !isAbsolute(caches) || !/^[a-z-]+$/.test(command) || words.some((word) => /^--?h(elp)?$/.test(word)))
    return undefined;
  const folder = privateFolder(join(caches, "serf-ts"));
  return folder && join(folder, `${bundle}.${command}`);
}

/** Creates at most `missingMax` folders, so that a user without a home gets none. Returns the real path. */
function privateFolder(path: string, missingMax = 2): string | undefined {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) {
    if (missingMax === 0 || !privateFolder(dirname(path), missingMax - 1)) return undefined;
    mkdirSync(path, 0o700);
  }
  const real = realpathSync.native(path);
  for (let at = real; isPrivate(at, at !== real); at = dirname(at)) if (at === dirname(at)) return real;
  return undefined;
}

/** In a sticky folder such as /tmp, others can add entries, but not replace ours. Always false on Windows. */
function isPrivate(path: string, isAbove = false): boolean {
  const { mode, uid } = lstatSync(path);
  const isOwned = uid === process.geteuid?.() || (isAbove && uid === 0);
  return isOwned && ((mode & 0o022) === 0 || (isAbove && (mode & 0o1000) !== 0));
}

function write(path: string, code: Buffer, sumOf: (code: Buffer) => number): void {
  const sum = Buffer.alloc(sumBytes);
  sum.writeUInt32LE(sumOf(code));
  rmSync(path, { force: true });
  try {
    // A reader of half the file finds a wrong checksum.
    writeFileSync(path, Buffer.concat([sum, code]), { flag: "wx", mode: 0o600 });
  } catch {
    // It must not keep the last room of a full disk.
    rmSync(path, { force: true });
  }
}

/** The cache only saves time, so no error of it matters. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
