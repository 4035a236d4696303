// Installs the package in the ways that users may choose: from git and from an unbuilt folder, by npm, pnpm and yarn.
// Also tests the oldest supported version of Node. Takes minutes. `npm test -- package --all` calls it.

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "../..");
const oldestNode = "26.0.0";
const use = `const { createSerf } = require("serf-ts"), { createAgent } = require("serf-ts/agent");
  import("serf-ts/client").then(({ connectSerf }) => {
    if (![createSerf, createAgent, connectSerf].every((value) => typeof value === "function")) process.exit(1);
  });`;

/** Throws an error at the first installation that does not work. */
export function checkInstalls(tarball) {
  const work = mkdtempSync(join(tmpdir(), "serf-ts-installs-"));
  const clone = (name) => {
    execFileSync("git", ["clone", "--quiet", `file://${root}`, join(work, name)]);
    return join(work, name);
  };
  const inNewProject = (title, ...commands) => {
    const folder = join(work, title.replaceAll(/\W+/g, "-"));
    mkdirSync(folder);
    writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "sample", private: true }));
    const started = Date.now();
    for (const [program, ...given] of commands) {
      const { status, stdout, stderr } = spawnSync(program, given, { cwd: folder, encoding: "utf8" });
      if (status !== 0) throw new Error(`${title}: ${program} ${given.join(" ")} failed\n${stdout}${stderr}`);
    }
    execFileSync(process.execPath, ["-e", use], { cwd: folder, stdio: "inherit" });
    console.log(`${title}: works (${Math.round((Date.now() - started) / 1000)} s)`);
    return folder;
  };
  try {
    const fromGit = `git+file://${clone("git")}`;
    inNewProject("npm, from git", ["npm", "install", fromGit]);
    const unbuilt = clone("unbuilt");
    inNewProject("npm, from a folder", ["npm", "install", unbuilt]);
    if (existsSync(join(unbuilt, "node_modules"))) throw new Error("npm left development dependencies in the folder");
    inNewProject("yarn 1, from git", ["npx", "--yes", "yarn@1", "add", fromGit]);
    inNewProject("pnpm, a tarball", ["npx", "--yes", "pnpm@latest", "add", tarball]);
    inNewProject("yarn 1, a tarball", ["npx", "--yes", "yarn@1", "add", tarball]);
    const yarn = ["npx", "--yes", "@yarnpkg/cli-dist@4"];
    const withModules = [...yarn, "config", "set", "nodeLinker", "node-modules"];
    inNewProject("yarn 4, a tarball", withModules, [...yarn, "add", `serf-ts@file:${tarball}`]);
    const project = inNewProject("npm, a tarball", ["npm", "install", tarball]);
    execFileSync("npx", ["--yes", "-p", `node@${oldestNode}`, "node", "-e", use], { cwd: project, stdio: "inherit" });
    console.log(`Node ${oldestNode}: import and require work`);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
