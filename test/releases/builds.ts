/** The released versions, taken from git and built in the clone's cache. */

import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { cacheFolder } from "../support/peers/peers.ts";

export interface Release {
  readonly version: string;
  /** A commit or a tag. */
  readonly revision: string;
}

export const root = join(import.meta.dirname, "../..");

/** The releases that share a cluster with today's build, oldest first. `npm version` adds each new release. */
export const releases: readonly Release[] = JSON.parse(
  readFileSync(join(import.meta.dirname, "releases.json"), "utf8"),
);

/** The last release whose guides set machines up by hand. Such machines keep their files through every upgrade. */
export const handMadeRelease: Release = { version: "1.0.0", revision: "0148545432f0d68e493908ba4faf0f5e226c00a0" };

/** Returns false in a clone without history. Throws if the history is complete, and yet lacks the release. */
export function isInHistory(release: Release): boolean {
  if (commitOf(release) !== undefined) return true;
  if (commitOf(releases[0]!) === undefined) return false;
  throw new Error(`git does not know ${release.revision}, the release ${release.version}. Run: git fetch --tags`);
}

/** Returns the folder with the sources and the `dist` of a release. Builds it if the cache does not have it. */
export function buildRelease(release: Release): string {
  const folder = join(cacheFolder, "releases", `${release.version}-${commitOf(release)}`);
  if (existsSync(folder)) return folder;
  console.log(`Building ${release.version} in ${folder}`);
  const unfinished = unpack(release);
  try {
    execFileSync(process.execPath, ["scripts/build.mjs"], { cwd: unfinished, stdio: "inherit" });
    chmodSync(unfinished, 0o755);
    renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}

/** Returns the path of a release's Debian package. Builds it if the cache does not have it. */
export function packageRelease(release: Release): string {
  const folder = buildRelease(release);
  const file = join(folder, "package.deb");
  if (existsSync(file)) return file;
  // The release is built already, and its own preparation would install packages into the clone.
  writeFileSync(join(folder, "scripts/prepare.mjs"), "");
  const env = { ...process.env, GIT_CEILING_DIRECTORIES: dirname(folder) };
  const output = execFileSync(process.execPath, ["scripts/package-deb.mjs"], { cwd: folder, env, encoding: "utf8" });
  renameSync(output.trim(), file);
  return file;
}

/** Returns a file as it was in a release. */
export function readReleased({ revision }: Release, path: string): string {
  return execFileSync("git", ["show", `${revision}:${path}`], { cwd: root, encoding: "utf8" });
}

/** Writes the files of a release into a new folder of the cache. They use the packages of their own lockfile. */
export function unpack(release: Release): string {
  const { version, revision } = release;
  mkdirSync(join(cacheFolder, "releases"), { recursive: true });
  const folder = mkdtempSync(join(cacheFolder, "releases", `unpacked-${version}-`));
  const archive = execFileSync("git", ["archive", revision], { cwd: root, maxBuffer: 2 ** 30 });
  execFileSync("tar", ["-x", "--no-same-owner", "-C", folder], { input: archive });
  symlinkSync(installPackages(release), join(folder, "node_modules"));
  return folder;
}

/** Returns the release's `node_modules`. Its code neither compiles nor passes its tests with today's libraries. */
function installPackages(release: Release): string {
  const folder = join(cacheFolder, "releases", `packages-${commitOf(release)}`);
  if (!existsSync(folder)) {
    const unfinished = mkdtempSync(`${folder}-`);
    try {
      for (const name of ["package.json", "package-lock.json"])
        writeFileSync(join(unfinished, name), readReleased(release, name));
      execFileSync("npm", ["ci", "--include=dev", "--ignore-scripts", "--no-audit", "--no-fund"], { cwd: unfinished });
      chmodSync(unfinished, 0o755);
      // Another test may have installed them meanwhile.
      if (!existsSync(folder)) renameSync(unfinished, folder);
    } finally {
      rmSync(unfinished, { recursive: true, force: true });
    }
  }
  return join(folder, "node_modules");
}

function commitOf({ revision }: Release): string | undefined {
  const words = ["rev-parse", "--verify", "--quiet", "--short=7", `${revision}^{commit}`];
  const { status, stdout } = spawnSync("git", words, { cwd: root, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}
