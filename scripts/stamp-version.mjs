// Copies a new version to all other files that contain it, and closes the section of the changelog. `npm version X`
// runs this after writing package.json. npm then commits the changes and tags them vX.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { manifest, root } from "./release.mjs";

const { version } = manifest;
const today = new Date().toISOString().slice(0, 10);

/** Matches the version in the name of an image or a package file. */
const named = /(?<=serf-ts[:-])\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?/g;

/** The files to change, with the pattern and its replacement. */
const places = [
  ["src/base/version.ts", /(?<=version = ")[^"]+/g, version],
  ["deploy/kubernetes/serf.yaml", named, version],
  ["deploy/nomad/serf.nomad.hcl", named, version],
  ["docs/INSTALL.md", named, version],
  ["CHANGELOG.md", /^## Unreleased$/m, `## Unreleased\n\n## ${version} (${today})`],
];

for (const [path, pattern, replacement] of places) {
  const file = join(root, path);
  const text = readFileSync(file, "utf8");
  if (text.search(pattern) < 0) throw new Error(`${path} has no place for a version: ${pattern}`);
  writeFileSync(file, text.replace(pattern, replacement));
}
execFileSync("git", ["add", ...places.map(([path]) => path)], { cwd: root, stdio: "inherit" });
