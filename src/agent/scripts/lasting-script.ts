/**
 * Lets a script outlive its agent on Linux, with two shells. The parent of the script notes its own process and the
 * exit code in a file. The keeper holds the output's pipe open, and reads it once the agent is gone.
 *
 * The script's parent is a shell, and not the agent. SIGINT and SIGPIPE show as the exit codes 130 and 141.
 */

import { spawn } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { Socket } from "node:net";
import { constants } from "node:os";
import type { OpenableStdio } from "../../host/processes/openable-stdio.ts";
import { listProcesses, type ProcessFacts, parseProcess, readOfProcess } from "../../host/processes/processes.ts";

export interface LastingFiles {
  /** Must hold `emptyNotes`. */
  readonly notes: string;
  /** Gets the end of the output that no agent has read. */
  readonly rest: string;
  /** Stays in the environment of the script's parent, where `findLasting` reads it. That needs no disk. */
  readonly label: string;
}

/** The shell writes over these spaces, which works on a full disk too. */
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
/** The agent sends a line when it has read all output. */
const keeperScript = `exec 4</dev/fd/3 3>&-; read -r _ || tail -c ${lastingOutputBytesMax} <&4 >"$1" || cat <&4`;

/** Returns the arguments of /bin/sh. */
export function lastingArguments(command: string, { notes }: LastingFiles): string[] {
  // A handler such as `kill -HUP $PPID` means the agent.
  const line = command.includes("PPID") ? `command eval PPID=${process.pid} 2>/dev/null; ${command}` : command;
  return ["-c", parentScript, "serf-run", line, notes];
}

/** The keeper takes over when this process closes the output before its end, or dies. */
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

/** A shell gives the code 128 + N for the signal N, but then it also prints the signal's name, except for INT and PIPE. */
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

/** The lasting scripts of this user that run now. */
export function findLasting(): { readonly leader: ProcessFacts; readonly label: string }[] {
  const isOwn = (pid: number) => statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid === process.geteuid?.();
  return listProcesses().flatMap((leader) => {
    const { pid, session } = leader;
    const variables = pid === session && isOwn(pid) ? readOfProcess(pid, "environ").split("\0") : [];
    const found = variables.find((variable) => variable.startsWith(`${labelVariable}=`));
    return found ? { leader, label: Buffer.from(found.slice(labelVariable.length + 1), "latin1").toString() } : [];
  });
}
