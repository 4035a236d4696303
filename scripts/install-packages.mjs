// Installs packages of the lockfile into the clone: all of them, or only those that the build of the command needs.

import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { importedByBuild } from "./bundled-libraries.mjs";
import { root } from "./clone.mjs";
import { runStep } from "./set-up-step.mjs";

const modules = join(root, "node_modules");
const finishedMark = ".package-lock.json";

export function installAll() {
  console.error("serf-ts: installing all dependencies (first use of the tools, or they have changed) ...");
  npm(root, "ci");
}

/**
 * npm cannot install a part of a project. So this installs a temporary project with fewer dependencies and a copy of
 * the lockfile, from which npm takes versions and hashes. Then it moves the packages into the clone.
 */
export function installForCommand() {
  console.error("serf-ts: installing the dependencies of the build (first run, or they have changed) ...");
  const project = join(modules, ".for-command");
  emptyModules();
  mkdirSync(project);
  const manifest = readManifest();
  const devDependencies = Object.fromEntries(packagesOfCommand().map((name) => [name, manifest.devDependencies[name]]));
  writeFileSync(join(project, "package.json"), JSON.stringify({ ...manifest, devDependencies }));
  for (const name of ["package-lock.json", ".npmrc"])
    if (existsSync(join(root, name))) copyFileSync(join(root, name), join(project, name));
  // `npm ci` demands a lockfile without further packages. TypeScript would come as an optional peer of valibot.
  npm(project, "install", "--package-lock", "--omit=peer");
  const installed = join(project, "node_modules");
  const packages = readdirSync(installed).filter((name) => name !== finishedMark);
  for (const name of [...packages, finishedMark]) renameSync(join(installed, name), join(modules, name));
  rmSync(project, { recursive: true });
}

/** Returns the names in package.json that the build of the command needs. */
export function packagesOfCommand() {
  return Object.keys(readManifest().devDependencies).filter((name) => importedByBuild.has(name));
}

/** Keeps the folder itself, because it may be a mount point. */
function emptyModules() {
  mkdirSync(modules, { recursive: true });
  for (const name of [finishedMark, ...readdirSync(modules)])
    rmSync(join(modules, name), { recursive: true, force: true });
}

function readManifest() {
  return JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
}

function npm(project, ...parameters) {
  // These override NODE_ENV=production and the user's `omit`. The program of esbuild is an optional package.
  const included = ["--include=dev", "--include=optional", "--no-global"];
  // The packages' scripts are not needed, and npm would also run prepare.mjs again.
  const quiet = ["--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  const advice = 'Repeat the command. If it fails again, check the network with "npm ping", and the free disk space.';
  runStep({ name: "the install", advice }, "npm", [...parameters, ...included, ...quiet], {
    cwd: project,
    shell: process.platform === "win32",
  });
}
