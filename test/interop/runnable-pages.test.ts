/**
 * Runs the commands of pages as a reader would paste them, and compares the output with the page.
 *
 * Each `sh` block is pasted as a whole. Comments at its end are its output, where "…" stands for any part of a word. A
 * block that only starts agents gets a terminal of its own. `<!-- not run -->` excludes the next block.
 */

import { readFileSync } from "node:fs";
import { chmod, readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "vitest";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { canOpenShellSession, ShellSession } from "../support/system/shell-session.ts";
import { waitFor } from "../support/wait-for.ts";

interface Step {
  readonly command: string;
  readonly shown: readonly string[];
}

const sandbox = useSandbox();

const pages = [
  { page: "README.md", stepsMin: 2 },
  { page: "docs/guides/GETTING-STARTED.md", stepsMin: 6 },
  { page: "docs/guides/HANDLERS.md", stepsMin: 4 },
  { page: "docs/guides/ENCRYPTION.md", stepsMin: 4 },
  { page: "docs/guides/PLUGINS.md", stepsMin: 2 },
  { page: "docs/guides/RECIPES.md", stepsMin: 7 },
  { page: "docs/guides/MIGRATING.md", stepsMin: 6 },
];

// One page after another, because each starts several agents.
test.skipIf(!canOpenShellSession()).for(pages)(
  "the commands in $page print the output that the page shows",
  async ({ page, stepsMin }, { expect, onTestFinished, skip }) => {
    const text = readFileSync(page, "utf8");
    const hashicorp = requirePeer("serf");
    skip(hashicorp === undefined && text.includes("/usr/bin/serf"), "HashiCorp Serf is missing");
    skip(
      text.includes("plugin install haproxy bind=127") && requirePeer("haproxy") === undefined,
      "HAProxy is missing",
    );
    const steps = readSteps(text.replaceAll("/usr/bin/serf", `'${hashicorp}'`));
    expect(steps.length).toBeGreaterThanOrEqual(stepsMin);
    const clone = await sandbox.folder();
    await writeFile(join(clone, "serf"), `#!/bin/sh\nexec '${process.execPath}' '${resolve("dist/serf.cjs")}' "$@"\n`);
    await chmod(join(clone, "serf"), 0o755);
    const shell = new ShellSession(clone);
    onTestFinished(() => shell.close());
    for (const [index, step] of steps.entries()) {
      if (startsAgent(step)) await openTerminal(step, shell, join(clone, `terminal-${index}`));
      else await follow(step, shell);
    }
  },
);

function startsAgent({ command }: Step): boolean {
  return /^\.\/serf (agent|dev(?!.* -once)) /.test(command) && !command.includes("&");
}

/** Starts an agent with the variables that a new terminal would have, and waits until it runs. */
async function openTerminal({ command }: Step, shell: ShellSession, path: string): Promise<void> {
  await writeFile(path, command);
  await shell.run(`bash ${path} >${path}.log 2>&1 &`);
  const isRunning = async () => /Serf agent running!|All nodes have/.test(await readFile(`${path}.log`, "utf8"));
  await waitFor(isRunning, { what: `the start of "${command}"` });
}

/** Repeats commands that only read until the output matches, because a reader is slower than this test. */
async function follow({ command, shown }: Step, shell: ShellSession): Promise<void> {
  const reads = /^((?:\S+serf|'[^']+') (members|query|keys .*-list)\b|cat [^>]|grep )/.test(command);
  const wanted = comparable(shown).map(toPattern);
  const look = async () => {
    const output = await shell.run(command);
    const seen = comparable(output.split("\n"));
    if (!matchInAnyOrder(wanted, seen))
      throw new Error(`"${command}" printed\n${output}\ninstead of\n${shown.join("\n")}`);
    return true;
  };
  await (reads ? waitFor(look, { what: `the output of "${command}"`, intervalMs: 500 }) : look());
}

function readSteps(page: string): readonly Step[] {
  const blocks = page.matchAll(/(<!-- not run -->\n)?^```sh\n(.*?)((?:^#[^\n]*\n)*)^```$/gms);
  return [...blocks].flatMap(([, excluded, command = "", output = ""]) =>
    excluded === undefined ? [{ command: command.trimEnd(), shown: output.replace(/^# ?/gm, "").split("\n") }] : [],
  );
}

/**
 * Ignores the order of tags, and the width of columns. Also ignores the headers of `members` and `services`, which serf-ts
 * prints only on a terminal, the shell's message about a killed process, and the progress of a slow installation.
 */
function comparable(lines: readonly string[]): readonly string[] {
  const words = lines.map((line) => line.trim().replace(/\S+=\S+$/, (tags) => tags.split(",").sort().join(",")));
  return words
    .filter((line) => line !== "" && !/^(NAME|SERVICE) |^bash: .* Killed |^Installing \w+ \.\.\.$/.test(line))
    .map((line) => line.replace(/\s+/g, " "));
}

/** Whether each pattern matches a line of its own. Sorting cannot pair them, because "…" may begin a line. */
function matchInAnyOrder(patterns: readonly RegExp[], lines: readonly string[]): boolean {
  const [first, ...rest] = patterns;
  if (first === undefined) return lines.length === 0;
  return [...new Set(lines)].some(
    (line) => first.test(line) && matchInAnyOrder(rest, lines.toSpliced(lines.indexOf(line), 1)),
  );
}

function toPattern(shown: string): RegExp {
  const parts = shown.split("…").map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
  return new RegExp(`^${parts.join("[^\\s,]*")}$`);
}
