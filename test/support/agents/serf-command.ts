/** The two `serf` commands, Debian's and ours, behind one door: the same command line, so a test need not know which it runs. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { shellQuote } from "../../../src/base/text/shell-quote.ts";
import { requirePeer } from "../peers/peers.ts";
import { RunningProcess } from "../system/processes.ts";

export type Kind = "debian" | "ours";

export interface CommandResult {
  readonly code: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

const root = join(import.meta.dirname, "../../..");
const ourCommand = join(root, "dist/serf.cjs");
/** The standalone executable, to put that to the test: SERF_TS_COMMAND=out/serf. */
const standalone = process.env["SERF_TS_COMMAND"];
export const isStandalone = standalone !== undefined;
const commandDeadlineMs = 20_000;

/**
 * Starts `serf` with these arguments; the caller ends it. `place` goes before the command, to run it elsewhere: the `exec` of a host in
 * a network of namespaces.
 */
export function startCommand(
  kind: Kind,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  place: readonly string[] = [],
  command: readonly string[] = programOf(kind),
): RunningProcess {
  const title = `${kind}: serf ${args.join(" ")}`;
  const [program = "", ...rest] = [...place, ...command, ...args];
  return new RunningProcess(program, rest, { title, env });
}

export function programOf(kind: Kind): readonly string[] {
  if (kind === "debian") return [requirePeer("serf") ?? "serf"];
  if (standalone !== undefined) return [resolve(standalone)];
  if (!existsSync(ourCommand)) throw new Error("dist/serf.cjs is missing: npm run build");
  return [process.execPath, ourCommand];
}

/** Runs `serf` with these arguments to its end. A command that hangs is ended, and its code is then the signal's name. */
export async function serfCommand(
  kind: Kind,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  place: readonly string[] = [],
): Promise<CommandResult> {
  const command = startCommand(kind, args, env, place);
  const deadline = setTimeout(() => command.signal("SIGKILL"), commandDeadlineMs);
  const code = await command.exited.finally(() => clearTimeout(deadline));
  return { code, stdout: command.stdout, stderr: command.stderr };
}

/** The command of serf-ts for a shell script. Its path can have spaces. */
export const serfInShell = programOf("ours").map(shellQuote).join(" ");
