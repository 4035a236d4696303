// `npm version X` runs this after writing package.json. It copies the version to all other files that contain it.
// For a release, it also closes the section of the changelog, and adds the tag to the releases that tests upgrade from.
// npm then commits the changes and tags them vX. With `--no-git-tag-version`, work on X only begins.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { manifest, root } from "./release.mjs";

const { version } = manifest;
const today = new Date().toISOString().slice(0, 10);
const isRelease = (process.env.npm_config_git_tag_version ?? "true") === "true";
const read = (path) => readFileSync(join(root, path), "utf8");

/** Matches the version in the name of an image or a package file. */
const named = /(?<=serf-ts[:-])\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?/g;
/** Includes this version's own heading, which the changelog can have before the tag exists. */
const unreleased = new RegExp(`^## Unreleased\\n(?:\\n(?:This will be \\S+\\.|## ${version} \\(.*\\))\\n)?`, "m");
const releases = "test/releases/releases.json";

/** The files to change, with the pattern and its replacement. */
const places = [
  ["src/base/version.ts", /(?<=version = ")[^"]+/g, version],
  ["Dockerfile", named, version],
  ["deploy/kubernetes/serf.yaml", named, version],
  ["deploy/nomad/serf.nomad.hcl", named, version],
  ["test/engines/programs.ts", named, version],
  ...(isRelease
    ? [
        ["CHANGELOG.md", unreleased, `## Unreleased\n\n## ${version} (${today})\n`],
        [releases, /\n]/, `,\n  { "version": "${version}", "revision": "v${version}" }\n]`],
      ]
    : [["CHANGELOG.md", unreleased, `## Unreleased\n\nThis will be ${version}.\n`]]),
];

if (JSON.parse(read(releases)).some((release) => release.version === version))
  throw new Error(`${version} is already released. Choose a higher version.`);
for (const [path, pattern] of places)
  if (read(path).search(pattern) < 0) throw new Error(`${path} has no place for a version: ${pattern}`);
for (const [path, pattern, replacement] of places)
  writeFileSync(join(root, path), read(path).replace(pattern, replacement));
if (isRelease) execFileSync("git", ["add", ...places.map(([path]) => path)], { cwd: root, stdio: "inherit" });
