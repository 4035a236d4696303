/** Takes the second tries out of a release's tests, and mends races that they also have with their own build. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./builds.ts";

/** The file is below `test`. No change may drop an assertion. */
type Change = readonly [file: string, released: string | RegExp, mended: string];

const secondTries: readonly Change[] = [
  ["support/sandbox.ts", "startsMax = 3", "startsMax = 1"],
  ["interop/agent-command.test.ts", /attemptsMax = .*/, "attemptsMax = 1;"],
  ["interop/coalescing.test.ts", /\{ retry. 2 \}/g, "{}"],
  ["interop/differential/table.ts", /.*some\(isWrong\).*/, ""],
  [
    "interop/plugins.test.ts",
    "const before = agent.log.length;",
    '$& expect(agent.log).not.toContain("Restarting in");',
  ],
];

const idle = JSON.stringify(join(root, "test/support/system/idle.ts"));

const races: readonly Change[] = [
  // The clean-up fails if a handler that outlives its agent still writes into the folder.
  ["support/sandbox.ts", "force: true }", "force: true, maxRetries: 10 }"],
  // HashiCorp's agent prints its start message before it catches signals.
  [
    "support/agent.ts",
    "return this.process.exit === undefined;",
    `if (this.kind === "debian") await (await import(${idle})).untilIdle(this.process.pid); $&`,
  ],
  // Two tests read the log as soon as the members are listed, which is before the line of the rejoin is written.
  ["interop/differential/stages/files.ts", "Snapshot|Tags/, count: 2", "Snapshot|Tags/, count: 3"],
  [
    "interop/snapshot.test.ts",
    'expect(second.log).toContain("serf: Re-joined',
    'await expect.poll(() => second.log, { timeout: 30_000 }).toContain("serf: Re-joined',
  ],
];

export function mendRaces(folder: string): void {
  for (const [file, released, mended] of [...secondTries, ...races]) {
    // Before 0.4.0, some of the tests with real processes were in `e2e`.
    const path = [file, file.replace(/^interop/, "e2e")].map((name) => join(folder, "test", name)).find(existsSync);
    if (path !== undefined) writeFileSync(path, readFileSync(path, "utf8").replace(released, mended));
  }
}
