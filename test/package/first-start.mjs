// Checks `./serf` in a fresh clone, with the real npm. `test/contracts/tooling/prepare.test.ts` covers when it installs what.

import { execFile, execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { root } from "../../scripts/clone.mjs";

const packagesMax = 99;

/** Rejects if the build needs a package that the first start lacks, or if that start installs too much. */
export async function checkFirstStart(clone) {
  execFileSync("git", ["clone", "--quiet", "--depth=1", `file://${root}`, clone]);
  const env = { ...process.env, NODE_ENV: "production", npm_config_omit: "optional" };
  const start = () => promisify(execFile)(join(clone, "serf"), ["version"], { env });
  await Promise.all([start(), start()]);
  const read = (path) => JSON.parse(readFileSync(join(clone, path), "utf8")).packages;
  const locked = read("package-lock.json");
  const installed = Object.entries(read("node_modules/.package-lock.json"));
  if (installed.length > packagesMax) throw new Error(`the first start installs ${installed.length} packages`);
  for (const [path, { integrity }] of installed) {
    if (path === "node_modules/typescript") throw new Error("the first start looks like a full install");
    if (integrity !== locked[path]?.integrity) throw new Error(`${path} differs from the lockfile`);
  }
  const changes = execFileSync("git", ["status", "--porcelain"], { cwd: clone, encoding: "utf8" });
  if (changes !== "") throw new Error(`the first start changes the clone:\n${changes}`);
  console.log(`the first start installs ${installed.length} packages, and builds the command`);
}
