/** Runs one script for one event, and collects its output. */

import type { EventEmitter } from "node:events";
import { Socket } from "node:net";
import { messageOf } from "../../base/errors.ts";
import { goSignalNames } from "../../base/go-signals.ts";
import { OutputTail } from "../../base/output-tail.ts";
import { system } from "../../host/system.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import { type ScriptTrigger, scriptEnvironment, scriptInput } from "./script-input.ts";
import { type ShellProcess, startShell } from "./shell-process.ts";

/** Only the last bytes of the output are kept, so that a script cannot fill the agent's memory. */
export const loggedOutputBytesMax = 8 * 1024;

export interface ScriptRun {
  /** The last bytes of standard output and standard error, in the order in which they were written. */
  readonly output: Uint8Array;
  /** The size of the whole output. */
  readonly outputBytes: number;
  /** Undefined if the script did not start, or a signal ended it. */
  readonly exitCode: number | undefined;
  /** Why the run failed, such as "exit status 3" or "signal: killed". Undefined if it succeeded. */
  readonly problem: string | undefined;
}

export interface StartedScript {
  /**
   * Resolves when the script has ended and its output was read. Never rejects. It does not wait for background
   * processes.
   */
  readonly ended: Promise<ScriptRun>;
  /** Reads output again after `onOutput` has returned false. */
  resume(): void;
  /** Allows this process to exit before the script, which then continues. */
  unref(): void;
  /**
   * Stops the script with SIGTERM, then with SIGKILL. If it was started `detached`, this includes all processes that it
   * started.
   */
  stop(): void;
}

export interface ScriptRunOptions {
  /**
   * Starts the script in its own process group. So `stop` also reaches its child processes, and Ctrl-C in the agent's
   * terminal does not reach the script.
   */
  readonly detached?: boolean;
  /** Further environment variables. */
  readonly variables?: Readonly<Record<string, string>>;
  /** The time between SIGTERM and SIGKILL. */
  readonly stopGraceMs?: number;
  /** A directory in memory for the script's input and output. Linux only. */
  readonly memoryFolder?: string;
  /** How much of the end of the output is kept. */
  readonly outputBytesMax?: number;
  /** Receives the output while the script runs. If it returns false, the script has to wait until `resume`. */
  readonly onOutput?: (chunk: Uint8Array) => boolean;
}

/**
 * How long to wait for more output after the script has ended. Another process, such as `tee`, may still have its
 * output open.
 */
const outputGraceMs = 100;
/** More than an ended script can have left in its pipe. This much is read even if `onOutput` has no room. */
const unreadBytesMax = 2 * 1024 * 1024;
/** The limit on ended scripts whose output is still open. Each uses a file descriptor. */
const leftOpenMax = 64;
const leftOpen = new Set<ShellProcess>();

/** Starts the script in a shell. */
export function startScript(
  script: string,
  event: ScriptTrigger,
  self: SerfMember,
  options: ScriptRunOptions = {},
): StartedScript {
  const { detached = false, stopGraceMs = 5_000, memoryFolder, outputBytesMax = loggedOutputBytesMax } = options;
  const output = new OutputTail(outputBytesMax);
  const result = (problem: string | undefined, exitCode?: number): ScriptRun => ({
    exitCode,
    output: output.bytes(),
    outputBytes: output.totalBytes,
    problem,
  });
  let shell: ShellProcess;
  try {
    const env = { ...process.env, ...options.variables, ...scriptEnvironment(event, self) };
    shell = startShell(script, scriptInput(event), { env, detached, memoryFolder });
  } catch (error) {
    // For example, a name with a zero byte cannot be an environment variable.
    const nothing = () => undefined;
    return { ended: Promise.resolve(result(messageOf(error))), resume: nothing, unref: nothing, stop: nothing };
  }
  const resume = readOutput(shell, output, options);
  const ends = [once(shell.child, "exit"), ...shell.outputs.map((stream) => once(stream, "close"))];
  const closed = Promise.all(ends);
  let isStopped = false;
  const ended = new Promise<ScriptRun>((resolve) => {
    // If the shell could not be started, no other event follows.
    shell.child.once("error", (error) => resolve(result(messageOf(error))));
    shell.child.once("exit", (code, signal) => {
      const end = (): void => resolve(result(describeExit(code, signal), code ?? undefined));
      const letGo = (): void => {
        leaveOpen(shell, closed);
        end();
      };
      // After `stop`, all processes of the script end, so their output closes without a time limit.
      // If this process was paused, timers come before the waiting output. `setImmediate` comes after it.
      const late = isStopped ? undefined : setTimeout(() => setImmediate(letGo), outputGraceMs).unref();
      void closed.then(() => {
        clearTimeout(late);
        end();
      });
    });
  });
  const stop = (): void => {
    isStopped = true;
    stopGroup(shell, closed, stopGraceMs);
  };
  return { ended, resume, unref: () => unrefAll(shell), stop };
}

/** Returns the function that resumes reading. */
function readOutput({ child, outputs }: ShellProcess, tail: OutputTail, { onOutput }: ScriptRunOptions): () => void {
  let pausesAfterBytes = 0;
  for (const stream of outputs) {
    stream.on("data", (chunk: Uint8Array) => {
      tail.append(chunk);
      if (onOutput?.(chunk) === false && tail.totalBytes > pausesAfterBytes) stream.pause();
    });
  }
  const resume = (): void => {
    for (const stream of outputs) stream.resume();
  };
  child.once("exit", () => {
    pausesAfterBytes = tail.totalBytes + unreadBytesMax;
    resume();
  });
  return resume;
}

function once(emitter: EventEmitter, event: string): Promise<void> {
  return new Promise((resolve) => emitter.once(event, () => resolve()));
}

/**
 * Reads and discards the output of background processes, because a closed pipe would end them. If there are too many,
 * the oldest is closed.
 */
function leaveOpen(shell: ShellProcess, closed: Promise<unknown>): void {
  for (const stream of shell.outputs) stream.removeAllListeners("data").resume();
  unrefAll(shell);
  leftOpen.add(shell);
  void closed.then(() => leftOpen.delete(shell));
  if (leftOpen.size <= leftOpenMax) return;
  const [oldest] = leftOpen;
  for (const stream of oldest?.outputs ?? []) stream.destroy();
}

function stopGroup({ child, outputs }: ShellProcess, closed: Promise<unknown>, graceMs: number): void {
  system.signalGroup(child, "SIGTERM");
  const force = setTimeout(() => {
    system.signalGroup(child, "SIGKILL");
    // Processes that have left the group may keep the pipes open, so this does not wait for them.
    for (const stream of outputs) stream.destroy();
  }, graceMs).unref();
  void closed.then(() => clearTimeout(force));
}

function unrefAll({ child, outputs }: ShellProcess): void {
  child.unref();
  // Pipes to child processes are sockets, although Node's types do not declare this.
  for (const pipe of [child.stdin, ...outputs]) if (pipe instanceof Socket) pipe.unref();
}

function describeExit(code: number | null, signal: NodeJS.Signals | null): string | undefined {
  if (signal !== null) return `signal: ${goSignalNames[signal] ?? signal}`;
  return code === 0 ? undefined : `exit status ${code}`;
}
