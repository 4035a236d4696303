// `npm run packages`: builds everything that a release publishes into the folder `out`: the npm package with the API
// pages, the Debian package, the standalone executable, and their checksums.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeRelease, manifest, root } from "./release.mjs";

const out = join(root, "out");
mkdirSync(out, { recursive: true });

const { commit, isChanged } = describeRelease();
if (commit !== undefined)
  console.error(`No release: commit ${commit}${isChanged ? " with changes" : ""} has no version tag.`);

run("npm", "pack", "--silent", "--pack-destination", out);
const debian = run("npm", "run", "--silent", "package:deb");
run("npm", "run", "--silent", "build:bin");

const files = [`${manifest.name}-${manifest.version}.tgz`, debian.match(/[\w.~+-]+\.deb/)[0], "serf"];
const sums = files.map(
  (name) =>
    `${createHash("sha256")
      .update(readFileSync(join(out, name)))
      .digest("hex")}  ${name}\n`,
);
writeFileSync(join(out, "SHA256SUMS"), sums.join(""));
console.log(`In ${out}:\n${sums.join("")}`);

function run(program, ...parameters) {
  return execFileSync(program, parameters, { cwd: root, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}
