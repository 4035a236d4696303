/** When `./serf` and the npm scripts install what. npm and the build are fakes: `npm test -- package` has the real ones. */

import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** Makes a folder for each dependency, and prints its command and the project's settings. */
const fakeNpm = `#!/bin/sh
echo "npm $1 $(cat .npmrc)"
rm -rf node_modules
for name in $(grep -o 'esbuild\\|hono\\|preact\\|typescript' package.json); do mkdir -p node_modules/$name; done
[ -z "$INTERRUPT" ] && touch node_modules/.package-lock.json
`;
const fakeBuild = 'import { writeFileSync } from "node:fs"; writeFileSync("dist/serf.cjs", ""); console.log("built");';
const [light, full] = ["npm install registry=own", "npm ci registry=own"];

function freshClone() {
  const clone = mkdtempSync(join(tmpdir(), "serf-ts-prepare-"));
  onTestFinished(() => rmSync(clone, { recursive: true, force: true }));
  const path = (name: string) => join(clone, name);
  for (const name of [
    "serf",
    "scripts/prepare.mjs",
    "scripts/install-packages.mjs",
    "scripts/clone.mjs",
    "scripts/set-up-step.mjs",
    "scripts/bundled-libraries.mjs",
  ])
    cpSync(join(root, name), path(name));
  for (const name of ["bin", "dist", "src", "scripts/pages"]) mkdirSync(path(name));
  const write = (name: string, text: string) => writeFileSync(path(name), text, { mode: 0o755 });
  write("bin/npm", fakeNpm);
  write("scripts/build.mjs", fakeBuild);
  write("scripts/build-library.mjs", "");
  write("package.json", JSON.stringify({ devDependencies: { esbuild: "1", hono: "1", typescript: "1" } }));
  write("package-lock.json", "{}");
  write(".npmrc", "registry=own");
  const start = (command: string, variables = {}) => {
    const env = { ...process.env, PATH: `${path("bin")}:${process.env["PATH"]}`, ...variables };
    return spawnSync("sh", ["-c", command], { cwd: clone, env, encoding: "utf8" });
  };
  /** Returns the installs and builds of a command. */
  const run = (command: string, variables = {}) => start(command, variables).stderr.match(/^(npm|built).*/gm) ?? [];
  /** Makes one file newer than the install and the build, as `git pull` does. */
  const pull = (name: string) => {
    for (const file of readdirSync(clone, { recursive: true, encoding: "utf8" })) utimesSync(path(file), 1, 1);
    utimesSync(path(name), 2, 2);
  };
  return { pull, run, start, write, has: (name: string) => existsSync(path(`node_modules/${name}`)) };
}

test("./serf installs only the packages of the build, with the clone's npm settings, and an npm script adds the rest", () => {
  const { has, pull, run } = freshClone();
  expect(run("./serf")).toEqual([light, "built"]);
  expect(["esbuild", "hono", "typescript"].map(has)).toEqual([true, true, false]);
  pull("src");
  expect(run("./serf")).toEqual(["built"]);
  expect(run("node scripts/prepare.mjs --tools")).toEqual([full]);
  expect(run("node scripts/prepare.mjs --tools")).toEqual([]);
});

test("after a change of the lockfile, ./serf renews the install that it finds, and never shrinks a full one", () => {
  const { pull, run } = freshClone();
  run("./serf");
  pull("package-lock.json");
  expect(run("./serf")).toEqual([light, "built"]);
  run("node scripts/prepare.mjs --tools");
  pull("package-lock.json");
  expect(run("./serf")).toEqual([full, "built"]);
});

test("./serf installs again if the build has gained a library", () => {
  const { has, pull, run, write } = freshClone();
  run("./serf");
  write("package.json", JSON.stringify({ devDependencies: { esbuild: "1", preact: "1" } }));
  pull("package.json");
  expect(run("./serf")).toEqual([light, "built"]);
  expect(has("preact")).toBe(true);
});

test("./serf repeats an install that was interrupted", () => {
  const { run } = freshClone();
  expect(run("./serf", { INTERRUPT: "1" })).toEqual([light]);
  expect(run("./serf")).toEqual([light, "built"]);
  expect(run("node scripts/prepare.mjs --tools", { INTERRUPT: "1" })).toEqual([full]);
  expect(run("node scripts/prepare.mjs --tools")).toEqual([full]);
});

test.each([
  [
    "a failure of npm",
    "echo 'echo ENOTFOUND; echo npm error at f >&2; exit 1' >bin/npm; ./serf",
    1,
    /ENOTFOUND\n.*npm ping/,
  ],
  ["Ctrl-C", "echo 'kill -INT $PPID $$' >bin/npm; ./serf", 130, /interrupted by SIGINT. Repeat/],
  ["a missing npm", 'PATH=/nowhere "$NODE" scripts/prepare.mjs', 1, /cannot start npm .* Install it/],
  ["a folder that cannot be made", "touch node_modules; ./serf", 1, /node_modules.* can write to/],
  ["a failed build", "echo 'process.exit(1)' >scripts/build.mjs; ./serf", 1, /build has failed.* remove node_modules/],
])("after %s, the set-up prints the cause and the next step, and no stack trace", (_, command, exitCode, message) => {
  const { status, stderr } = freshClone().start(command, { NODE: process.execPath });
  expect({ status, stderr }).toEqual({ status: exitCode, stderr: expect.stringMatching(message) });
  expect(stderr).not.toMatch(/^\s+at /m);
});

test("packing removes the tools that it has installed, unless ./serf has installed some before", () => {
  const { has, pull, run } = freshClone();
  expect([run("node scripts/prepare.mjs --package"), has("esbuild")]).toEqual([[full, "built"], false]);
  pull("src");
  run("./serf");
  expect([run("node scripts/prepare.mjs --package"), has("typescript")]).toEqual([[full, "built"], true]);
});
