import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { onTestFinished } from "vitest";
import { shellQuote } from "../../../src/base/text/shell-quote.ts";
import { listProcesses, readOfProcess } from "../../../src/host/processes/processes.ts";
import { serfInShell } from "../../support/agents/serf-command.ts";
import type { Sandbox } from "../../support/sandbox.ts";
import { ShellSession } from "../../support/system/shell-session.ts";
import { waitFor } from "../../support/wait-for.ts";

/** A shell whose home and temporary folder are empty. `serf` is in its PATH. */
export async function openShell(sandbox: Sandbox) {
  const folder = await sandbox.folder();
  const [home, temporary] = [join(folder, "home"), join(folder, "it's $temporary")];
  for (const path of [home, temporary]) mkdirSync(path, { mode: 0o700 });
  const launcher = `#!/bin/sh\nexec ${serfInShell} "$@"\n`;
  writeFileSync(join(folder, "serf"), launcher, { mode: 0o755 });
  const shell = new ShellSession(folder);
  onTestFinished(() => shell.close());
  await shell.run(`unset XDG_CACHE_HOME; export HOME=${home} TMPDIR=${shellQuote(temporary)} PATH=${folder}:$PATH`);
  await shell.run(": >out");
  const output = () => stripVTControlCharacters(readFileSync(join(folder, "out"), "utf8"));
  /** The output without most of the redrawn lines. */
  const digest = () => [...new Set(output().split(/[\r\n]+/))].filter((line) => !/^ +shop +http/.test(line)).join("\n");
  return {
    run: (command: string) => shell.run(command),
    output,
    printed: (pattern: RegExp) =>
      waitFor(() => pattern.test(output()), { what: `${pattern}`, deadlineMs: 100_000 }).catch((cause) => {
        throw new Error(digest(), { cause });
      }),
    demoFolder: () => join(temporary, readdirSync(temporary)[0]!),
    /** The files and processes of the demo. */
    remains: () => [
      ...[home, temporary].flatMap((path) => readdirSync(path)),
      ...listProcesses()
        .filter(({ pid }) => readOfProcess(pid, "environ").includes(`XDG_CACHE_HOME=${temporary}`))
        .map(({ pid }) => readOfProcess(pid, "cmdline")),
    ],
  };
}
