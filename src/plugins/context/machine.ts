/** The parts of a plugin's context that act on its own machine: the agent's process, the log, timers and programs. */

import type { ProcessResult, RunOptions, StartOptions } from "../../base/program-options.ts";

/** The signals that the agent's process passes to plugins. */
export type PluginSignal = "SIGHUP" | "SIGUSR1" | "SIGUSR2";

/** The agent's process. */
export interface PluginAgent {
  /**
   * Leaves the cluster gracefully and ends the agent, which also stops this plugin. Resolves when the leave has been
   * sent to the cluster.
   */
  leave(): Promise<void>;
  /** @internal Like `leave`, but the agent's process then exits with this code. */
  leaveWithCode(exitCode: number): Promise<void>;
  /**
   * Listens to signals of the agent's process, which the agent handles as well. Returns a function that removes the
   * listener.
   */
  onSignal(listener: (signal: PluginSignal) => void): () => void;
  /**
   * Returns the address and the key of the agent's RPC server. With `connectSerf` of "serf-ts/client", a plugin can use
   * everything that commands can, such as keys, logs and coordinates.
   */
  rpcAccess(): Promise<RpcAccess>;
}

/** How to connect to an agent's RPC server. */
export interface RpcAccess {
  /** "host:port" or "unix:///path". */
  readonly address: string;
  /** Empty if the agent has no key. */
  readonly authKey: string;
}

/**
 * Writes to the agent's log and to `serf plugin logs NAME`. Limited to 100 lines per second. Further lines are counted
 * and dropped.
 */
export interface PluginLogger {
  /** Details for debugging the plugin. */
  debug(message: string): void;
  /** Information for operators. */
  info(message: string): void;
  /** Problems that operators should check. */
  warn(message: string): void;
  /** Failures. */
  error(message: string): void;
}

/** Timers of the plugin. They are cancelled when the plugin stops. */
export interface PluginScheduler {
  /**
   * Calls `fire` once after the delay, unless the plugin stops first. Returns a function that cancels the timer. An
   * error in `fire` fails the plugin.
   */
  after(delayMs: number, fire: () => void | Promise<void>): () => void;
  /** Calls `fire` repeatedly, `intervalMs` after each call has finished. Returns a function that cancels the timer. */
  every(intervalMs: number, fire: () => void | Promise<void>): () => void;
  /**
   * Returns a function that schedules `work`, and combines many calls into one run. The work runs when `quietMs` have
   * passed without a call, but at most `waitMaxMs` after the first call. It never runs twice at once: a call during the
   * work makes it run again.
   */
  debounce(
    work: () => void | Promise<void>,
    times: { readonly quietMs: number; readonly waitMaxMs: number },
  ): () => void;
}

/** A long-running program. Signals also reach its child processes, which are in the same process group. */
export interface StartedProcess {
  readonly pid: number;
  /** Sends a signal. Default: SIGTERM. */
  kill(signal?: string): void;
  /** Resolves when the program and its children have ended. Children that outlive it by 8 seconds are killed. */
  readonly ended: Promise<{ readonly exitCode: number | null; readonly signal: string | null }>;
}

/**
 * Runs programs for the plugin. The agent starts them, so none of them continues after the plugin has ended, even if
 * the plugin crashes.
 */
export interface PluginProcesses {
  /**
   * Runs a program to its end, without a shell. Resolves for any exit code. Rejects with PROCESS_NOT_STARTED if the
   * program cannot start.
   */
  run(command: readonly [string, ...string[]], options?: RunOptions): Promise<ProcessResult>;
  /**
   * Runs a line by `/bin/sh` or `cmd.exe`, for commands in options. Never insert data of members or events into
   * the line: pass it in `env`.
   */
  shell(line: string, options?: RunOptions): Promise<ProcessResult>;
  /**
   * Starts a long-running program, which ends when the plugin stops. Each line of its output goes to `onLine`, or by
   * default to the logger.
   */
  start(
    command: readonly [string, ...string[]],
    options?: StartOptions & { readonly onLine?: (line: string) => void },
  ): Promise<StartedProcess>;
}
