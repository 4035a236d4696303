/** Shows the steps of a set-up command, and tells after a failure or Ctrl-C what the command has changed. */

import { messageOf } from "../../base/errors.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { Terminal } from "../command.ts";

/** A failure that the operator can repair. `remedy` has the lines that say how. */
export class SetupError extends Error {
  readonly remedy: readonly string[];

  constructor(problem: string, ...remedy: string[]) {
    super(problem);
    this.remedy = remedy;
  }
}

/** All text is escaped, because it can quote the agent, other members or files of the user `serf`. */
export class Progress {
  private readonly terminal: Terminal;
  private readonly changes = new Set<string>();
  private lateFailure: unknown;
  private postponed: AbortController | undefined;

  constructor(terminal: Terminal) {
    this.terminal = terminal;
  }

  /** Announces a step that can take a while. */
  begin(step: string): void {
    this.terminal.printError(`==> ${escapeUnprintable(step)}...`);
  }

  /** Records a change for the report of a failure. Call it first if the change can fail halfway. */
  noteChange(change: string): void {
    this.changes.add(change);
  }

  /** Lists the recorded changes after a success. */
  printChanges(): void {
    this.printResult("Changed:", ...[...this.changes].map((change) => `  - ${change}`));
  }

  warn(warning: string): void {
    this.terminal.printError(`Warning: ${escapeUnprintable(warning)}`);
  }

  /** Prints to standard error, for a command whose standard output is data. */
  printNote(note: string): void {
    this.terminal.printError(escapeUnprintable(note));
  }

  /** Lets the command finish its work, and then fail with this error. */
  failLater(error: unknown): void {
    this.lateFailure ??= error;
  }

  printResult(...lines: readonly string[]): void {
    for (const line of lines) this.terminal.print(escapeUnprintable(line));
  }

  /** Runs a whole command, and resolves to its exit code. */
  async follow(work: () => Promise<void>): Promise<number> {
    this.terminal.onInterrupt(() => this.interrupt());
    this.terminal.onTerminate?.(() => this.interrupt());
    try {
      await work();
      if (this.lateFailure !== undefined) throw this.lateFailure;
      return 0;
    } catch (error) {
      const remedy = error instanceof SetupError ? error.remedy : ["Correct that, and repeat the command."];
      this.printFailure(`Error: ${messageOf(error)}`, remedy);
      return 1;
    }
  }

  /** Lets `work` come to its end even after Ctrl-C or a hang-up. The process ends only then. */
  async withoutInterruption<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const postponed = new AbortController();
    this.postponed = postponed;
    return work(postponed.signal).finally(() => {
      this.postponed = undefined;
      if (postponed.signal.aborted) this.interrupt();
    });
  }

  /** Reports that the operator has pressed Ctrl-C or hung up, and ends the process. */
  interrupt(): void {
    if (this.postponed !== undefined) {
      this.postponed.abort();
      return;
    }
    this.printFailure("Interrupted.", ["Repeat the command to finish."]);
    process.exit(130);
  }

  private printFailure(problem: string, remedy: readonly string[]): void {
    const changes = [...this.changes].map((change) => `  - ${change}`);
    const report = changes.length === 0 ? ["Nothing was changed."] : ["Changed so far:", ...changes];
    for (const line of [...problem.split("\n"), ...report, ...remedy])
      this.terminal.printError(escapeUnprintable(line));
  }
}
