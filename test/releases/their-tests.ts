/** Runs the tests of a release against today's build. */

import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { buildRelease, type Release, unpack } from "./builds.ts";
import { applyChanges } from "./changes.ts";
import { adaptations, differences } from "./differences.ts";
import { findMissingNames } from "./exported-names.ts";
import { redirect } from "./redirect.ts";
import { findProblems, type TestResult } from "./verdict.ts";

/** The only file that may run twice, and the failures for which it may. Today's version of it explains why. */
const rollingUpgrade = "test/interop/membership/rolling-upgrade.test.ts";
const missedMember = /4\/5 nodes reported success|expected \[ 'n\d' \] to deeply equal \[\]|to deep equally contain/;

/** Prints the counts, and returns the problems. `words` are file names and options for the test runner. */
export function runTheirTests(release: Release, words: readonly string[]): readonly string[] {
  const folder = realpathSync(unpack(release));
  try {
    const unmatched = applyChanges(folder, release.version, adaptations);
    if (unmatched.length > 0) return unmatched;
    const redirection = redirect(folder);
    const missing = findMissingNames(buildRelease(release), folder);
    let results = runTests(folder, words);
    const missed = results?.filter(({ file, state }) => file === rollingUpgrade && state === "failed") ?? [];
    if (missed.length > 0 && missed.every(({ message }) => missedMember.test(message))) {
      console.log("REPEATED with a new cluster, because the gossip of HashiCorp Serf can miss a member:");
      for (const { name, message } of missed) console.log(`${name}\n${message}`);
      const others = results!.filter(({ file }) => file !== rollingUpgrade);
      results = runTests(folder, [rollingUpgrade])?.concat(others);
    }
    if (results === undefined) return ["The test runner ended without results."];
    const count = (wanted: string) => results.filter(({ state }) => state === wanted).length;
    console.log(`${count("passed")} passed, ${count("failed")} differ, ${count("skipped")} skipped`);
    const run = {
      results,
      witnessed: new Set([...redirection.witnessed()].map((path) => relative(folder, path))),
      isComplete: words.every((word) => word.startsWith("--maxWorkers=")),
    };
    const accepted = differences.flatMap(({ versions, failures }) =>
      versions.includes(release.version) ? failures : [],
    );
    return [
      ...missing,
      ...findProblems(run, accepted),
      ...(redirection.isIntact() ? [] : ["A test has replaced today's build."]),
    ];
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function runTests(folder: string, words: readonly string[]): readonly TestResult[] | undefined {
  const vitest = join(folder, "node_modules/vitest/vitest.mjs");
  const config = join(import.meta.dirname, "their-tests.config.ts");
  // This variable would choose another command. The tests must leave nothing in the home folder.
  const { SERF_TS_COMMAND: _, ...inherited } = process.env;
  const env = { ...inherited, HOME: mkdtempSync(join(tmpdir(), "home-")), NO_COLOR: "1" };
  const results = join(folder, "results.json");
  rmSync(results, { force: true });
  spawnSync(process.execPath, [vitest, "run", "--config", config, ...words], { cwd: folder, env, stdio: "inherit" });
  return existsSync(results) ? JSON.parse(readFileSync(results, "utf8")) : undefined;
}
