// Prepares a clone for use: installs the dependencies of the lockfile and builds outdated files. `./serf` and `npm
// test` call it. If everything is up to date, it does nothing. It only uses Node's own modules, because no packages may
// be installed yet.
// With `--command` it builds only the command. If the clone lacks the tools, it installs only what that build needs.
// With `--tools` it only installs, for the npm scripts that need no build.
// With `--package` it only builds. npm calls it this way after `npm ci` and before it packs a clone. It also does so
// when a project installs this package from git or from a folder. Tools that it installs for the build are removed
// again.

import { existsSync, lstatSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { installAll, installForCommand, packagesOfCommand } from "./install-packages.mjs";
import { runStep, SetUpError } from "./set-up-step.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const onlyCommand = process.argv.includes("--command");
const onlyPackage = process.argv.includes("--package");
const onlyTools = process.argv.includes("--tools");
const oldestNode = 26;

if (Number.parseInt(process.versions.node, 10) < oldestNode) {
  console.error(`serf-ts needs Node.js ${oldestNode} or later, but this is ${process.versions.node}.`);
  process.exit(1);
}

try {
  withLock(prepare);
} catch (error) {
  if (error instanceof SetUpError) console.error(`serf-ts: ${error.message}`);
  else if (error.syscall)
    console.error(`serf-ts: ${error.message}. Check that you can write to ${root}, and that its disk has space.`);
  else throw error;
  process.exit(error.exitCode ?? 1);
}

function prepare() {
  if (onlyPackage) preparePackage();
  else {
    if (!isBorrowed()) updatePackages();
    if (!onlyTools && isBuildStale()) build();
  }
}

function updatePackages() {
  // Every install writes this file last, so an interrupted one counts as outdated.
  const isOutdated = isStale(join(root, "node_modules", ".package-lock.json"), [join(root, "package-lock.json")]);
  if (onlyCommand && !hasTools()) {
    if (isOutdated || !packagesOfCommand().every(isInstalled)) installForCommand();
  } else if (isOutdated || !hasTools()) installAll();
}

function preparePackage() {
  if (!isBuildStale()) return;
  const wasBare = !isInstalled("esbuild");
  if (!hasTools()) installAll();
  try {
    build();
  } finally {
    if (wasBare) rmSync(join(root, "node_modules"), { recursive: true, force: true });
  }
}

/** Returns whether the clone has the full install. The install for the command has no TypeScript. */
function hasTools() {
  return ["esbuild", "typescript"].every(isInstalled);
}

function isInstalled(name) {
  return existsSync(join(root, "node_modules", name));
}

function isBuildStale() {
  const sources = [
    "src",
    "package.json",
    "package-lock.json",
    "scripts/build.mjs",
    ...(onlyCommand ? [] : ["scripts/build-library.mjs", "scripts/pages"]),
  ];
  const products = onlyCommand ? ["serf.cjs"] : ["serf.cjs", "index.js"];
  return products.some((product) => {
    return isStale(
      join(root, "dist", product),
      sources.map((source) => join(root, source)),
    );
  });
}

function build() {
  console.error("serf-ts: building ...");
  const advice = "If you have not changed the source, remove node_modules, and repeat the command.";
  const parameters = [join(root, "scripts", "build.mjs"), ...(onlyCommand ? ["--command"] : [])];
  runStep({ name: "the build", advice }, process.execPath, parameters, { cwd: root });
}

/**
 * Returns whether node_modules is a link to another clone, as in a second worktree. `npm ci` would delete that clone's
 * packages.
 */
function isBorrowed() {
  return lstatSync(join(root, "node_modules"), { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
}

/** Returns whether `product` is missing or older than the newest of `sources`. */
function isStale(product, sources) {
  if (!existsSync(product)) return true;
  const builtAt = statSync(product).mtimeMs;
  return sources.some((source) => newestIn(source) > builtAt);
}

function newestIn(path) {
  const stat = statSync(path);
  if (!stat.isDirectory()) return stat.mtimeMs;
  return readdirSync(path).reduce((newest, name) => Math.max(newest, newestIn(join(path, name))), stat.mtimeMs);
}

/**
 * Runs `work` with a lock, so that concurrent first runs do not install into the same folder. The second run waits for
 * the first. The lock is a file with the process id of its holder: the lock of a killed run does not count.
 */
function withLock(work) {
  const lock = join(root, ".prepare.lock");
  for (let isWaiting = false; !takeLock(lock); isWaiting = true) {
    if (!isWaiting) console.error(`serf-ts: waiting for another run that builds (${lock}) ...`);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
  }
  const release = () => rmSync(lock, { force: true });
  process.once("SIGINT", () => {
    release();
    process.exit(130);
  });
  try {
    work();
  } finally {
    release();
  }
}

function takeLock(lock) {
  try {
    writeFileSync(lock, String(process.pid), { flag: "wx" });
    return true;
  } catch (error) {
    if (error.code !== "EEXIST") throw error;
  }
  const ageMs = Date.now() - (statSync(lock, { throwIfNoEntry: false })?.mtimeMs ?? Date.now());
  // The holder can be on another machine or in a container, where its process id means nothing here.
  if (ageMs < 10 * 60_000 && !isHolderGone(lock)) return false;
  rmSync(lock, { recursive: true, force: true });
  return takeLock(lock);
}

function isHolderGone(lock) {
  try {
    // An empty file has no process id yet: 0 stands for this process's own group.
    process.kill(Number(readFileSync(lock, "utf8")), 0);
    return false;
  } catch (error) {
    return error.code === "ESRCH";
  }
}
