/**
 * `./serf` on a clone with an old build. The first step of `.ci/run` shows it where nothing is installed or built. Here, the
 * packages are borrowed from this clone.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

const root = fileURLToPath(new URL("../../..", import.meta.url));

describe("the ./serf launcher", () => {
  let folder = "";
  let clone = "";

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "serf-ts-clone-"));
    clone = join(folder, "serf-ts");
    execFileSync("git", ["clone", "-q", root, clone]);
    symlinkSync(join(root, "node_modules"), join(clone, "node_modules"));
    // A build that is older than the sources.
    mkdirSync(join(clone, "dist"));
    writeFileSync(join(clone, "dist/serf.cjs"), "");
    utimesSync(join(clone, "dist/serf.cjs"), 0, 0);
    // A first run that was killed has left its lock.
    writeFileSync(join(clone, ".prepare.lock"), String(spawnSync("true").pid));
  });

  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  const serf = (...parameters: string[]) =>
    spawnSync(join(clone, "serf"), parameters, { encoding: "utf8", cwd: folder });

  test("the ./serf launcher rebuilds if a source is newer, and keeps build output off stdout", () => {
    const { status, stdout, stderr } = serf("version");
    expect(stderr).toContain("building");
    expect(stdout).toMatch(/^\d+\.\d+\.\d+\nAgent Protocol: 5 \(Understands back to: 2\)\n$/);
    expect(status).toBe(0);
  });

  test("the ./serf launcher adds no output if the build is current, also through a symbolic link", () => {
    symlinkSync(join(clone, "serf"), join(folder, "linked-serf"));
    const { stdout, stderr, status } = spawnSync(join(folder, "linked-serf"), ["version"], { encoding: "utf8" });
    expect([stderr, status]).toEqual(["", 0]);
    expect(stdout).toContain("Agent Protocol");
  });

  test("the ./serf launcher passes arguments to the command, and returns its exit code", () => {
    expect(serf("no-such-command").status).toBe(127);
  });
});
