/**
 * `npm test -- releases [interfaces|tests|upgrade] [VERSION|last] [FILE...]`: compares the releases' types with today's,
 * runs their tests against today's build, and upgrades a cluster from each. Files and options go to the test runner.
 */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { buildRelease, isInHistory, type Release, releases, root } from "./builds.ts";
import { runTheirTests } from "./their-tests.ts";

const parts = { interfaces: compareInterfaces, upgrade: runUpgrade, tests: runTheirTests };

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
    // Later releases have added required members to the types of earlier ones, and programs rely on those members.
    if (name === "interfaces" && release !== releases.at(-1) && !names.includes(name)) continue;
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

function compareInterfaces(release: Release): readonly string[] {
  const script = join(root, "scripts/api-pages/required-members.mjs");
  const { status } = spawnSync(process.execPath, [script, buildRelease(release), root], { stdio: "inherit" });
  return status === 0
    ? []
    : [`Programs that implement a type of ${release.version} must still compile. Make new members optional.`];
}

function runUpgrade(release: Release, options: readonly string[]): readonly string[] {
  const env = { ...process.env, RELEASE_VERSION: release.version, RELEASE_FOLDER: buildRelease(release) };
  const config = join(import.meta.dirname, "upgrade.config.ts");
  const vitest = [join(root, "node_modules/vitest/vitest.mjs"), "run", "--config", config, ...options];
  const { status } = spawnSync(process.execPath, vitest, { cwd: root, env, stdio: "inherit" });
  return status === 0 ? [] : [`The upgrade from ${release.version} or its rollback has failed.`];
}
