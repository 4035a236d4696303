/** Runs one program, checks it and restarts it. */

import { closeSync, constants, openSync } from "node:fs";
import { messageOf } from "../../../base/errors.ts";
import { formatDuration } from "../../../base/go/duration.ts";
import { Backoff } from "../../../base/limits/backoff.ts";
import { explainResult } from "../../../base/text/check-result.ts";
import { catchAsFailure, type Probe, probeCommand, probeHttp, probeTcp } from "../../../checks/probes.ts";
import { signalNumber } from "../../files/file-commands.ts";
import type { PluginLogger, PluginProcesses, PluginScheduler, StartedProcess } from "../../plugin.ts";
import { waitAtMost } from "../../system.ts";
import { readEndpoint } from "../../text/endpoint.ts";
import type { ProgramOptions } from "./options.ts";

/**
 * The state of a program.
 * - waiting: the program before it is not ready yet.
 * - starting: it runs, and no check has succeeded.
 * - ready: it runs and is healthy.
 * - unwell: it was ready, and now its checks fail.
 * - ended: it will be restarted.
 * - stopped: it will not be restarted.
 */
export type ProgramState = "waiting" | "starting" | "ready" | "unwell" | "ended" | "stopped";

export interface ProgramDeps {
  readonly processes: Pick<PluginProcesses, "start" | "shell">;
  readonly scheduler: PluginScheduler;
  readonly logger: PluginLogger;
  /** Called when the program may have new processes: at each start, and when it is ready and has its workers. */
  readonly onNewProcesses: () => void;
  /** Called after each change of state. */
  readonly changed: () => void;
  /** Called when the program ends without a request, and the node must therefore leave. */
  readonly onFinalExit: (how: string, exitCode: number) => void;
}

/** Without a check, a program counts as ready after this time. */
const readyAfterMs = 1000;
/** Once a program has run this long, its restart delay returns to the minimum, and its crashes are forgotten. */
const steadyAfterMs = 60_000;
const crashesOfLoopMin = 3;
/** The maximum interval of checks until the program is ready. */
const firstCheckEveryMs = 1000;
/** The time to wait for the end after SIGKILL. Child processes may keep the output open. */
const killedMsMax = 500;
/**
 * A crash within this time after the start counts as a failed start. `restart` waits at most this long to see whether
 * the program crashes again.
 */
const startMsMax = 10_000;
/** The exit code for a program that cannot be started. Shells and Docker use it for a command that is not found. */
const notStartedCode = 127;

export class SupervisedProgram {
  readonly name: string;
  state: ProgramState = "waiting";
  /** The reason why the program is not ready, if there is a problem. */
  problem: string | undefined;
  starts = 0;
  private readonly options: ProgramOptions;
  private readonly deps: ProgramDeps;
  private readonly check: Probe | undefined;
  private process: StartedProcess | undefined;
  private readonly backoff: Backoff;
  private failures = 0;
  /** The number of crashes since the program last ran for `steadyAfterMs`, or was restarted on request. */
  private crashes = 0;
  /** How long the program ran before its last crash at startup. Undefined once it has run for `startMsMax`. */
  private crashedAfterMs: number | undefined;
  private cancelWait: (() => void) | undefined;
  /** Whether a stop was requested. The program's exit then causes neither a restart nor a leave. */
  private stopRequested = false;

  constructor(options: ProgramOptions, deps: ProgramDeps) {
    this.name = options.name;
    this.options = options;
    this.deps = deps;
    this.check = checkOf(options, deps.processes);
    this.backoff = new Backoff(options.restartMinMs, options.restartMaxMs);
  }

  get pid(): number | undefined {
    return this.process?.pid;
  }

  /** Whether the program is in a crash loop. Its state can still be "ready" between two crashes. */
  get isCrashing(): boolean {
    return this.crashes >= crashesOfLoopMin;
  }

  /** Starts the program. Rejects with PROCESS_NOT_STARTED. */
  async start(): Promise<void> {
    const { cwd, env } = this.options;
    this.stopRequested = false;
    this.failures = 0;
    const { command, toStandardOutput } = buildLaunchCommand(this.options);
    const process = await this.deps.processes.start(command, {
      env,
      ...(cwd !== "" && { cwd }),
      toStandardOutput,
      onLine: (line) => this.deps.logger.info(`${this.name}: ${line}`),
    });
    this.starts += 1;
    this.process = process;
    const startedMs = performance.now();
    this.deps.onNewProcesses();
    // A stop was requested during the start.
    if (this.stopRequested) process.kill("SIGKILL");
    void process.ended.then(({ exitCode, signal }) => {
      const ranMs = performance.now() - startedMs;
      if (this.isCurrentProcess(process))
        this.crashedAfterMs = exitCode !== 0 && ranMs < startMsMax ? ranMs : undefined;
      if (this.isCurrentProcess(process) && exitCode !== 0) this.crashes += 1;
      // Like a shell, report the signal N as the exit code 128 + N.
      this.handleExit(process, `ended with ${exitCode ?? signal}`, exitCode ?? 128 + (signalNumber(signal ?? "") ?? 0));
    });
    this.deps.logger.info(`${this.name}: runs as process ${process.pid}`);
    this.setState("starting");
    this.after(startMsMax, process, () => {
      this.crashedAfterMs = undefined;
    });
    this.after(steadyAfterMs, process, () => this.forgetCrashes());
    if (this.check === undefined) this.after(readyAfterMs, process, () => this.setState("ready"));
    else this.after(0, process, () => this.runCheck(process));
  }

  /** Forwards a signal of the agent's process, if the options say so. */
  forward(signal: string): void {
    const as = this.options.signals[signal];
    if (as !== undefined) this.process?.kill(as);
  }

  /**
   * Stops the program without restarting it. Sends SIGKILL after `stopTimeoutMs` or `waitMaxMs`, whichever is shorter.
   * Resolves when the program has ended.
   */
  async stop(waitMaxMs = Number.POSITIVE_INFINITY): Promise<void> {
    this.stopRequested = true;
    this.cancelWait?.();
    const { process } = this;
    if (process !== undefined) {
      const waitMs = Math.min(this.options.stopTimeoutMs, waitMaxMs);
      process.kill(this.options.stopSignal);
      // These waits use real timers, because the scheduler of a stopping plugin fires no more timers.
      if (!(await waitAtMost(process.ended, waitMs))) {
        const time = formatDuration(waitMs);
        this.deps.logger.warn(`${this.name}: has not ended ${time} after ${this.options.stopSignal}: SIGKILL`);
        process.kill("SIGKILL");
        await waitAtMost(process.ended, killedMsMax);
      }
    }
    this.setState("stopped");
  }

  /** Starts the program. Called when the previous program in the list is ready. */
  startSoon(): void {
    this.state = "starting";
    this.deps.scheduler.after(0, () => this.startOrRetryLater());
  }

  /**
   * Restarts the program. Rejects if it cannot be started. If the program crashed soon after its last start, this also
   * waits a while, and rejects if it crashes again. The health check could miss such a crash: the cause may be another
   * process on the program's port, and that process would pass the check.
   */
  async restart(): Promise<void> {
    await this.stop();
    this.forgetCrashes();
    await this.startOrRetryLater();
    if (this.process === undefined) throw new Error(`${this.name}: ${this.problem}`);
    if (this.crashedAfterMs === undefined) return;
    const watchMs = Math.min(2 * this.crashedAfterMs + readyAfterMs, startMsMax);
    const hasEnded = await waitAtMost(this.process.ended, watchMs);
    if (hasEnded && !this.stopRequested && this.crashedAfterMs !== undefined)
      throw new Error(
        `${this.name}: ${this.problem} again. Read its output, and see whether another process has its port`,
      );
  }

  /** Starts the program. A failed start counts as an end, so that it is retried. */
  private async startOrRetryLater(): Promise<void> {
    await this.start().catch((error: unknown) => {
      this.crashes += 1;
      this.handleExit(undefined, messageOf(error), notStartedCode);
      // Report the crash loop here: `setState` reports nothing if a start fails in the same way as the previous one.
      if (this.isCrashing) this.deps.changed();
    });
  }

  private forgetCrashes(): void {
    const wasCrashing = this.isCrashing;
    this.backoff.reset();
    this.crashes = 0;
    if (wasCrashing) this.deps.changed();
  }

  private handleExit(process: StartedProcess | undefined, how: string, exitCode: number): void {
    if (this.process !== process) return;
    this.process = undefined;
    if (this.stopRequested) return;
    const { onExit } = this.options;
    if (onExit === "leave") {
      this.setState("stopped", how);
      this.deps.onFinalExit(`${this.name} ${how}`, exitCode);
      return;
    }
    const waitMs = this.backoff.nextMs();
    this.deps.logger.warn(`${this.name}: ${how}; is started again in ${formatDuration(waitMs)}`);
    this.setState("ended", how);
    this.cancelWait = this.deps.scheduler.after(waitMs, () => this.startOrRetryLater());
  }

  private async runCheck(process: StartedProcess): Promise<void> {
    const finding = await this.check?.();
    const problem =
      finding?.level === "failed"
        ? `the check failed: ${explainResult({ result: finding.text, output: finding.output })}`
        : undefined;
    // The program may have ended during the check.
    if (!this.isCurrentProcess(process)) return;
    this.failures = problem === undefined ? 0 : this.failures + 1;
    if (problem === undefined) this.setState("ready");
    else if (this.state !== "ready") this.setState(this.state, problem);
    else if (this.failures >= this.options.checkFailures) {
      this.deps.logger.warn(`${this.name}: is not well: ${problem}`);
      this.setState("unwell", problem);
    }
    const { checkEveryMs } = this.options;
    this.after(this.state === "ready" ? checkEveryMs : Math.min(checkEveryMs, firstCheckEveryMs), process, () =>
      this.runCheck(process),
    );
  }

  private setState(state: ProgramState, problem?: string): void {
    if (this.state === state && this.problem === problem) return;
    if (state === "ready" && this.state !== "ready") {
      this.deps.logger.info(`${this.name}: is ready`);
      this.deps.onNewProcesses();
    }
    this.state = state;
    this.problem = problem;
    this.deps.changed();
  }

  /** Calls `work` after the delay, if the same process still runs. */
  private after(delayMs: number, process: StartedProcess, work: () => void | Promise<void>): void {
    this.deps.scheduler.after(delayMs, () => (this.isCurrentProcess(process) ? work() : undefined));
  }

  private isCurrentProcess(process: StartedProcess): boolean {
    return this.process === process && !this.stopRequested;
  }
}

/** Returns the command that sends the output to the configured place. */
function buildLaunchCommand({ command, output }: ProgramOptions) {
  const [file = "", ...args] = command;
  const toStandardOutput = output === "stdout" && !canOpenStandardOutput();
  if (output === "" || toStandardOutput) return { command: [file, ...args] as const, toStandardOutput };
  const path = output === "stdout" ? standardOutput : output;
  // The shell opens the file and then replaces itself by the program.
  const shell = ["/bin/sh", "-c", 'exec >>"$0" 2>&1 && exec "$@"', path, file, ...args] as const;
  return { command: shell, toStandardOutput };
}

const standardOutput = `/proc/${process.pid}/fd/1`;

/**
 * Returns whether the program can open standard output itself. False under systemd, where standard output is a socket,
 * and on systems without /proc.
 */
function canOpenStandardOutput(): boolean {
  try {
    closeSync(openSync(standardOutput, constants.O_WRONLY | constants.O_APPEND | constants.O_NONBLOCK));
    return true;
  } catch {
    return false;
  }
}

/** Returns the health check of a program, or undefined if it has none. */
function checkOf(
  { check, checkTcp, checkHttp: url, checkTimeoutMs: timeoutMs, cwd, env }: ProgramOptions,
  processes: Pick<PluginProcesses, "shell">,
): Probe | undefined {
  if (check !== "")
    return catchAsFailure(() => probeCommand(processes, check, { env, timeoutMs, ...(cwd !== "" && { cwd }) }));
  const endpoint = checkTcp === "" ? undefined : readEndpoint(checkTcp);
  if (endpoint !== undefined && "port" in endpoint) return catchAsFailure(() => probeTcp(endpoint, timeoutMs));
  return url === "" ? undefined : catchAsFailure(() => probeHttp({ url, timeoutMs }, "100-399"));
}
