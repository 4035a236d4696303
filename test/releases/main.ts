/**
 * `npm test -- releases [tests|upgrade] [VERSION|last] [FILE...]`: runs the releases' tests against today's build, and
 * upgrades a cluster from each. Files and options go to the test runner.
 */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { buildRelease, isInHistory, type Release, releases, root } from "./builds.ts";
import { runTheirTests } from "./their-tests.ts";

const parts = { upgrade: runUpgrade, tests: runTheirTests };

const words = process.argv.slice(2);
const versions = words.filter((word) => /^(last|\d+\.\d+\.\d+.*)$/.test(word));
const names = words.filter((word) => Object.hasOwn(parts, word));
const others = words.filter((word) => !versions.includes(word) && !names.includes(word));

const lines: string[] = [];
for (const release of versions.length === 0 ? releases : versions.map(findRelease)) {
  if (!isInHistory(release)) {
    lines.push(`SKIPPED: ${release.version}, because git has no history here. A complete clone has it.`);
    continue;
  }
  for (const [name, run] of Object.entries(parts)) {
    if (names.length > 0 && !names.includes(name)) continue;
    console.log(`\n== ${release.version}: ${name}`);
    const problems = run(release, others);
    for (const problem of problems) console.log(problem);
    lines.push(`${problems.length === 0 ? "passed" : "FAILED"}: ${release.version} ${name}`);
    if (problems.length > 0) process.exitCode = 1;
  }
}
console.log(`\n${lines.join("\n")}`);

function findRelease(word: string): Release {
  const release = word === "last" ? releases.at(-1) : releases.find(({ version }) => version === word);
  if (release !== undefined) return release;
  console.error(`Unknown release ${word}. Use one of: ${releases.map(({ version }) => version).join(", ")}, last.`);
  process.exit(1);
}

function runUpgrade(release: Release, options: readonly string[]): readonly string[] {
  const env = { ...process.env, RELEASE_VERSION: release.version, RELEASE_FOLDER: buildRelease(release) };
  const config = join(import.meta.dirname, "upgrade.config.ts");
  const vitest = [join(root, "node_modules/vitest/vitest.mjs"), "run", "--config", config, ...options];
  const { status } = spawnSync(process.execPath, vitest, { cwd: root, env, stdio: "inherit" });
  return status === 0 ? [] : [`The upgrade from ${release.version} has failed.`];
}
