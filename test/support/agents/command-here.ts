/** The commands of serf-ts without a process of their own, which takes a hundred times as long as what most commands do. */

import type { Terminal } from "../../../src/cli/command.ts";
import { runCommandLine } from "../../../src/cli/command-line.ts";
import type { CommandResult } from "./serf-command.ts";

/** Runs `serf` with these arguments in this process, with its output in a pipe. Not for commands that run an agent: these end their process. */
export async function commandHere(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  screen?: Terminal["screen"],
): Promise<CommandResult> {
  let stdout = "";
  let stderr = "";
  const terminal: Terminal = {
    environment,
    ...(screen && { screen }),
    print: (line) => {
      stdout += `${line}\n`;
    },
    printError: (line) => {
      stderr += `${line}\n`;
    },
    flushed: () => Promise.resolve(),
    onInterrupt: () => {},
  };
  return { code: await runCommandLine(args, terminal), stdout, stderr };
}
