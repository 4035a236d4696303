/** Turns the unpacked files of a release into a project whose command and library are today's. */

import { createHash } from "node:crypto";
import { appendFileSync, cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./builds.ts";

/** Some tests import a public function from the file that declares it. */
const publicFiles = {
  "src/agent/create-agent.ts": "dist/agent/index.js",
  "src/client/client.ts": "dist/client/index.js",
  "src/client/connect.ts": "dist/client/index.js",
  "src/plugins/runtime/bench.ts": "dist/plugins/index.js",
};

/** Today's support runs today's commands in the test's process, finds today's peers, and spares the user's ports. */
const supportFiles = [
  "test/support/agents/command-here.ts",
  "test/support/peers/peers.ts",
  "test/support/system/shell-session.ts",
];

const builtInFolder = "src/plugins/built-in";

/**
 * The options of built-in plugins are public. `dist` does not export the plugins, so tests get today's sources. A test
 * also compares the output of `serf plugin haproxy template` with the template's file.
 */
const builtInFiles = [
  ...readdirSync(join(root, builtInFolder)).map((name) => `${name}/index.ts`),
  "haproxy/default-template.ts",
];

const commandLine = "src/cli/command-line.ts";

/** The dashboard's routes and page are public. `dist` does not export them, so tests get today's sources. */
const dashboardFiles = ["src/dashboard/index.ts", "src/dashboard/page/index.ts"];

/** A copy of the main entry point. A test that loads only this has not used today's build. */
export const unwitnessedLibrary = "dist/unwitnessed.js";

export interface Redirection {
  /** The test files during which today's command or library was loaded. */
  witnessed(): ReadonlySet<string>;
  /** False if a test has replaced today's build, for example by building its own sources. */
  isIntact(): boolean;
}

export function redirect(folder: string): Redirection {
  const dist = join(folder, "dist");
  cpSync(join(root, "dist"), dist, { recursive: true });
  cpSync(join(dist, "index.js"), join(folder, unwitnessedLibrary));
  const forward = (file: string, target: string) => {
    if (existsSync(join(folder, file))) writeFileSync(join(folder, file), `export * from ${JSON.stringify(target)};\n`);
  };
  const entries = entriesOf(folder);
  for (const entry of entries) forward(sourceOf(entry), join(folder, entry));
  for (const [file, entry] of Object.entries(publicFiles)) forward(file, join(folder, entry));
  for (const file of [...supportFiles, ...dashboardFiles]) forward(file, join(root, file));
  for (const file of builtInFiles) forward(join(builtInFolder, file), join(root, builtInFolder, file));
  // A test runs the command from this source, which needs a private function of the replaced client.
  forward(commandLine, join(root, commandLine));

  const log = join(folder, "witnessed");
  writeFileSync(log, "");
  const note = `process.getBuiltinModule("node:fs").appendFileSync(${JSON.stringify(log)}, (process.env.RELEASE_TEST_FILE ?? process.ppid) + "\\n")`;
  // Some tests run the command as another user, or without room for files. The sources come first, because the
  // launcher would build them if they were newer than `dist`.
  for (const file of [...dashboardFiles, "dist/serf.cjs", ...entries])
    if (existsSync(join(folder, file))) appendFileSync(join(folder, file), `\ntry { ${note}; } catch {}\n`);
  const testFileOf = (noted: string) => {
    const named = join(folder, `test-of-${noted}`);
    return existsSync(named) ? readFileSync(named, "utf8") : noted;
  };
  const digest = digestOf(dist);
  return {
    witnessed: () => new Set(readFileSync(log, "utf8").split("\n").map(testFileOf)),
    isIntact: () => digestOf(dist) === digest,
  };
}

/** The files of the entry points that the release has published, such as "./dist/client/index.js". */
export function entriesOf(folder: string): readonly string[] {
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return Object.values<{ readonly default?: string }>(exports).flatMap((entry) => entry.default ?? []);
}

function sourceOf(entry: string): string {
  return entry.replace("./dist/", "src/").replace(/\.js$/, ".ts");
}

function digestOf(dist: string): string {
  const hash = createHash("sha256");
  const scripts = readdirSync(dist, { recursive: true, encoding: "utf8" }).filter((name) => /\.c?js$/.test(name));
  for (const name of scripts.sort()) hash.update(name).update(readFileSync(join(dist, name)));
  return hash.digest("hex");
}
