/**
 * Lets a script outlive its agent on Linux, by means of two shells:
 * - The parent shell starts the script. It writes its own process data and the script's exit code to the notes file,
 * where a restarted agent finds them.
 * - The keeper shell holds the pipe of the script's output open, and reads it once the agent has exited. Without a
 * reader, the script would be killed by SIGPIPE when it prints.
 *
 * Because the script's parent is a shell, an end by SIGINT or SIGPIPE shows as the exit code 130 or 141.
 */

import { spawn } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { Socket } from "node:net";
import { constants } from "node:os";
import type { OpenableStdio } from "../../host/processes/openable-stdio.ts";
import { listProcesses, type ProcessFacts, parseProcess, readOfProcess } from "../../host/processes/processes.ts";

export interface LastingFiles {
  /** The path of the file for the parent shell's process data and the exit code. Fill it with `emptyNotes` first. */
  readonly notes: string;
  /** The path of the file for output that no agent has read. Only the end of that output is kept. */
  readonly rest: string;
  /**
   * Identifies the script even without files: `findLastingScripts` reads this string from the parent shell's
   * environment.
   */
  readonly label: string;
}

/** Spaces that reserve room in `LastingFiles.notes`, so that the shell can note the exit code even on a full disk. */
export const emptyNotes = " ".repeat(1_024);
export const lastingOutputBytesMax = 64 * 1024;

export const labelVariable = "SERF_RUN_LABEL";

const parentScript = [
  "trap : HUP INT QUIT TERM USR1 USR2",
  `unset ${labelVariable}`,
  'exec 2>/dev/null; command exec 2<>"$2"',
  'read -r stat </proc/$$/stat; printf "%s\\n" "$stat" >&2',
  '(exec /bin/sh -c "$1" 2>&1); code=$?',
  'echo "exit $code" >&2; exit $code',
].join("\n");
/**
 * The agent sends the keeper a line after reading all of the script's output. If the keeper's input ends without that
 * line, the keeper saves the end of the remaining output in the file $1. If saving fails, it discards the output.
 */
const keeperScript = `umask 077; exec 4</dev/fd/3 3>&-; read -r _ || tail -c ${lastingOutputBytesMax} <&4 >"$1" || cat <&4`;

/** Returns the arguments of /bin/sh. */
export function lastingArguments(command: string, { notes }: LastingFiles): string[] {
  // A handler such as `kill -HUP $PPID` means the agent, not the parent shell. So PPID is set to the agent's ID.
  const line = command.includes("PPID") ? `command eval PPID=${process.pid} 2>/dev/null; ${command}` : command;
  return ["-c", parentScript, "serf-run", line, notes];
}

/** Starts the keeper shell. It takes over reading the script's output if this process exits or stops reading early. */
export function startKeeper(
  { descriptors, output }: OpenableStdio,
  { rest }: LastingFiles,
  env: NodeJS.ProcessEnv,
): void {
  const keeper = spawn("/bin/sh", ["-c", keeperScript, "serf-run", rest], {
    env,
    detached: true,
    stdio: ["pipe", "ignore", "ignore", descriptors[1]],
  });
  const { stdin } = keeper.on("error", () => undefined);
  stdin?.on("error", () => undefined);
  keeper.unref();
  if (stdin instanceof Socket) stdin.unref();
  output.once("end", () => stdin?.end("\n")).once("close", () => stdin?.end());
}

export interface ScriptNotes {
  /** The script's parent, which leads its session. */
  readonly leader: ProcessFacts | undefined;
  /** Undefined until the script has ended. */
  readonly ending: { readonly code: number | null; readonly signal: NodeJS.Signals | null } | undefined;
}

/**
 * Parses the notes file. A shell reports the signal N as the exit code 128 + N, and also prints the signal's name.
 * That line distinguishes a signal from a plain exit code. It is not printed for SIGINT and SIGPIPE.
 */
export function parseNotes(text: string): ScriptNotes {
  const [stat = "", ...lines] = text.split("\n").slice(0, -1);
  const leader = parseProcess(stat);
  const [, digits] = /^exit (\d+)$/.exec(lines.at(-1) ?? "") ?? [];
  if (digits === undefined) return { leader, ending: undefined };
  const code = Number(digits);
  const [signal] = (lines.length > 1 && Object.entries(constants.signals).find(([, n]) => n === code - 128)) || [];
  return { leader, ending: signal ? { code: null, signal: signal as NodeJS.Signals } : { code, signal: null } };
}

export function readNotes({ notes }: LastingFiles): ScriptNotes {
  try {
    return parseNotes(readFileSync(notes, "latin1"));
  } catch {
    return { leader: undefined, ending: undefined };
  }
}

/** Finds this user's running scripts that were started to outlive their agent, by the label in their environment. */
export function findLastingScripts(): { readonly leader: ProcessFacts; readonly label: string }[] {
  const isOwn = (pid: number) => statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid === process.geteuid?.();
  return listProcesses().flatMap((leader) => {
    const { pid, session } = leader;
    const variables = pid === session && isOwn(pid) ? readOfProcess(pid, "environ").split("\0") : [];
    const found = variables.find((variable) => variable.startsWith(`${labelVariable}=`));
    return found ? { leader, label: Buffer.from(found.slice(labelVariable.length + 1), "latin1").toString() } : [];
  });
}
