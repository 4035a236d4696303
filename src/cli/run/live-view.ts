/** Shows a run while it lasts: the output of the members, and on a terminal a line of progress below it. */

import { abridge } from "../../base/text/abridge.ts";
import { plural } from "../../base/text/plural.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { RunNotice, RunProgress, RunResult } from "../../client/runs/types.ts";
import type { Terminal } from "../command.ts";
import type { DeploySteps } from "./deploy-steps.ts";
import { LabelledOutput } from "./output-lines.ts";
import { installedLabel } from "./summary.ts";

/** Output that has no line break is printed in pieces of about this length. */
const lineLengthMax = 64 * 1024;
const eraseLine = "\r\x1b[K";

export class LiveView {
  private readonly terminal: Terminal;
  private readonly title: string;
  /** The unfinished last line of each member. */
  private readonly unfinishedLines = new Map<string, string>();
  private readonly active = new Map<string, string>();
  private readonly startedMs = performance.now();
  private lines: LabelledOutput | undefined;
  private total = 0;
  private done = 0;
  private notOkCount = 0;
  /** Set while the line of progress is shown. */
  private ticker: NodeJS.Timeout | undefined;
  /** True until the first step of a signed run. No progress is drawn then, because `ssh-keygen` may be prompting. */
  private isSigning: boolean;
  private readonly steps: DeploySteps | undefined;

  /** `steps` is given only for a deploy. If no progress line is shown, each step is printed to standard error. */
  constructor(name: string, terminal: Terminal, isSigned = false, steps?: DeploySteps) {
    this.steps = steps;
    if (steps) steps.onChange = (line) => this.reportStep(line);
    this.isSigning = isSigned;
    this.title = escapeUnprintable(name);
    this.terminal = terminal;
  }

  show(progress: RunProgress): void {
    if (progress.kind === "started") this.isSigning = false;
    if (progress.kind === "targets") this.begin(progress.id, progress.nodes);
    else if (progress.kind === "output") this.addOutput(progress.node, progress.text);
    else if (progress.kind === "result") {
      const { node, status } = progress.result;
      if (this.unfinishedLines.get(node)) this.addOutput(node, "\n");
      this.active.delete(node);
      this.done += 1;
      if (status !== "ok") this.reportFailure(progress.result);
      this.steps?.enter(node, "waiting");
      if (status !== "skipped")
        this.reportStep(`${node}: ${resultLabel(progress.result)} (${this.done} of ${this.total} done)`);
    } else {
      this.active.set(progress.node, progress.kind === "checking" ? " (checks)" : "");
      if (this.steps && progress.healthTimeoutMs) this.steps.healthTimeoutMs = progress.healthTimeoutMs;
      this.steps?.enter(progress.node, progress.kind === "checking" ? "checking" : "running");
    }
    this.drawProgress();
  }

  notice(notice: RunNotice): void {
    // A deploy can wait for its agent before it has targets, and signs only afterwards.
    if (this.total > 0) this.isSigning = false;
    if (notice.kind === "phase") this.steps?.enter(notice.node, notice.phase);
    if (notice.kind === "waiting") this.note(escapeUnprintable(`Waiting: ${notice.reason}`));
    else if (notice.kind === "warning") this.note(escapeUnprintable(`Warning: ${notice.reason}`));
    else if (notice.kind === "phase" && notice.phase === "waiting") this.active.delete(notice.node);
    else if (notice.kind === "phase") this.active.set(notice.node, ` (${notice.phase})`);
    else if (notice.kind === "revised" && notice.result.status === "failed") {
      this.reportFailure(notice.result);
      this.reportStep(`${notice.result.node}: failed`);
    }
    this.drawProgress();
  }

  /** Prints to standard error. */
  note(line: string): void {
    this.eraseProgress();
    this.terminal.printError(line);
  }

  end(): void {
    this.steps?.end();
    this.eraseProgress();
    clearInterval(this.ticker);
    this.ticker = undefined;
  }

  /** Prints a deploy's step, unless a progress line is shown or `lines` is unset, as in a dry run or with JSON. */
  private reportStep(line: string): void {
    if (this.steps && this.lines !== undefined && this.ticker === undefined)
      this.terminal.printError(escapeUnprintable(line));
  }

  /**
   * Counts a failure, and prints it on a terminal. In a pipe, only the final summary reports it, because scripts parse
   * that output.
   */
  private reportFailure({ node, reason, status }: RunResult): void {
    this.notOkCount += 1;
    if (this.terminal.screen === undefined || this.lines === undefined || status === "skipped") return;
    this.eraseProgress();
    this.terminal.print(escapeUnprintable(`${node} ${status === "failed" ? "failed" : `is ${status}`}: ${reason}`));
  }

  private begin(id: string, nodes: readonly string[]): void {
    if (nodes.length === 0) return;
    const { screen, environment } = this.terminal;
    this.total = nodes.length;
    this.lines = new LabelledOutput(nodes, this.terminal);
    this.terminal.print(`Run ${id}: ${this.title} on ${plural(nodes.length, "member")}`);
    if (screen !== undefined && environment["TERM"] !== "dumb")
      this.ticker = setInterval(() => this.drawProgress(), 1000);
  }

  private addOutput(node: string, text: string): void {
    const all = (this.unfinishedLines.get(node) ?? "") + text;
    // Hold back a carriage return at the very end, because the next chunk may begin with its line feed.
    const lineEnd = Math.max(all.lastIndexOf("\n"), all.slice(0, -1).lastIndexOf("\r")) + 1;
    const end = all.length - lineEnd > lineLengthMax ? all.length : lineEnd;
    this.unfinishedLines.set(node, all.slice(end));
    if (end === 0) return;
    this.eraseProgress();
    this.lines?.print(node, all.slice(0, end));
  }

  private drawProgress(): void {
    if (this.ticker === undefined || this.isSigning) return;
    const seconds = Math.round((performance.now() - this.startedMs) / 1000);
    const names = [...this.active].map(([node, state]) => {
      const wait = this.steps?.describeWait(node);
      return escapeUnprintable(node + (wait === undefined ? state : ` (checks: ${wait})`));
    });
    const parts = [`[${seconds}s] ${this.done} of ${this.total} done`];
    if (this.notOkCount > 0) parts.push(`${this.notOkCount} not ok`);
    if (names.length > 0) parts.push(`running: ${abridge(names, 3).join(", ")}`);
    // The escape codes turn off line wrapping for this text, because `eraseLine` erases only one row.
    this.terminal.screen?.write(`${eraseLine}\x1b[?7l${parts.join(", ")}\x1b[?7h`);
  }

  private eraseProgress(): void {
    if (this.ticker !== undefined) this.terminal.screen?.write(eraseLine);
  }
}

function resultLabel(result: RunResult): string {
  if (result.status !== "ok") return result.status;
  return result.code === "has-version" ? "has this version" : installedLabel;
}
