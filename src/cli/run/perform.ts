/**
 * The code that `serf run`, `deploy`, `restart` and `rollback` share: choosing targets, showing progress, and the
 * report.
 */

import { messageOf } from "../../base/errors.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { SerfClient } from "../../client/client.ts";
import { runReportJson } from "../../client/runs/report.ts";
import type { RunOptions, RunReport, RunTargets } from "../../client/runs/types.ts";
import type { CheckView } from "../../rpc/checks.ts";
import { fail } from "../advice.ts";
import type { Terminal } from "../command.ts";
import { printableJson } from "../output.ts";
import { groupTagFilters } from "../tags.ts";
import { withAgent } from "../with-agent.ts";
import { DeploySteps } from "./deploy-steps.ts";
import { LiveView } from "./live-view.ts";
import type { SharedInvocation } from "./options.ts";
import { describeCheckedUrls, summaryLines } from "./summary.ts";

/** Connects to the agent, and calls `use` with the targets that the flags select. Resolves to the exit code. */
export async function withTargets(
  { options }: SharedInvocation,
  terminal: Terminal,
  failure: string,
  use: (client: SerfClient, targets: RunTargets) => Promise<number>,
): Promise<number> {
  const tags: Record<string, string[]> = Object.create(null);
  try {
    for (const [key, value] of groupTagFilters(options.tags).flatMap(Object.entries))
      tags[key] = [...(tags[key] ?? []), value];
  } catch (error) {
    return fail(`Error: ${messageOf(error)}`, terminal);
  }
  const targets = {
    ...(options.nodes.length > 0 && { nodes: options.nodes }),
    ...(options.tags.length > 0 && { tags }),
  };
  // A closed pipe ends the process at once, as in `serf run deploy | head -1`. That must not look like a success, so
  // the exit code is 1 until the run has ended.
  const { exitCode } = process;
  process.exitCode = 1;
  const code = await withAgent(options, terminal, failure, (client) => use(client, targets));
  process.exitCode = exitCode;
  return code;
}

/** The first Ctrl-C fires `stopSignal`. The second one, or SIGTERM, fires `signal`. */
export class Interrupts {
  private readonly stop = new AbortController();
  private readonly detach = new AbortController();
  readonly stopSignal = this.stop.signal;
  readonly signal = this.detach.signal;
  /** Shows a message in the view of the run that is under way. */
  note: ((text: string) => void) | undefined;

  constructor(terminal: Terminal) {
    terminal.onInterrupt(() => {
      if (this.stopSignal.aborted) return this.detach.abort();
      this.note?.("Starting no more scripts, and waiting for the running ones. Press Ctrl-C again to exit.");
      this.stop.abort();
    });
    terminal.onTerminate?.(() => this.detach.abort());
  }
}

interface RunDisplay {
  readonly title: string;
  /** Set by a command with several runs, so that one Ctrl-C stops all of them. */
  readonly interrupts?: Interrupts;
  /** Only for a deploy: resolves to the failing result of a member's check, or to "". */
  fetchFailingCheck?(node: string): Promise<CheckView | undefined>;
}

/** Performs the run, and shows its progress. */
export async function runWithProgress(
  display: RunDisplay,
  { options, given }: SharedInvocation,
  terminal: Terminal,
  start: (options: RunOptions) => Promise<RunReport>,
): Promise<RunReport> {
  const { dryRun, pauseMs, timeoutMs, waitHealthy, healthTimeoutMs } = options;
  // The batch size is a number or a string such as "25%". The client validates it.
  const size = (/^\d+$/.test(options.batch) ? Number(options.batch) : options.batch) as RunOptions["batch"];
  const { fetchFailingCheck, interrupts = new Interrupts(terminal) } = display;
  const steps = fetchFailingCheck && new DeploySteps(fetchFailingCheck, healthTimeoutMs);
  const view = new LiveView(display.title, terminal, options.sign !== "", steps);
  interrupts.note = (text) => view.note(text);
  try {
    return await start({
      batch: "batch" in given ? size : undefined,
      maxFailures: "maxFailures" in given ? options.maxFailures : undefined,
      minAvailable: "minAvailable" in given ? options.minAvailable : undefined,
      restartTimeoutMs: "restartTimeoutMs" in given ? options.restartTimeoutMs : undefined,
      sign: options.sign || undefined,
      drainMs: "drainMs" in given ? options.drainMs : undefined,
      drainTimeoutMs: "drainTimeoutMs" in given ? options.drainTimeoutMs : undefined,
      dryRun,
      pauseMs,
      timeoutMs,
      waitHealthy,
      healthTimeoutMs: "healthTimeoutMs" in given ? healthTimeoutMs : undefined,
      stopSignal: interrupts.stopSignal,
      signal: interrupts.signal,
      onProgress: async (progress) => {
        if (dryRun || options.format === "json") return;
        view.show(progress);
        await terminal.flushed();
      },
      onNotice: (notice) => view.notice(notice),
    });
  } finally {
    interrupts.note = undefined;
    view.end();
  }
}

/** Performs a deploy, and shows its steps and the URLs that it has checked. */
export async function deployWithProgress(
  { client, service, ...display }: RunDisplay & { readonly client: SerfClient; readonly service: string },
  invocation: SharedInvocation,
  terminal: Terminal,
  start: (options: RunOptions) => Promise<RunReport>,
): Promise<RunReport> {
  const fetchFailingCheck = async (node: string) => {
    const checks = await client.checks(node);
    return checks.find((one) => one.state === "down" && [service.toLowerCase(), ""].includes(one.service));
  };
  const report = await runWithProgress({ ...display, fetchFailingCheck }, invocation, terminal, start);
  for (const line of report.ok ? describeCheckedUrls(report) : []) terminal.printError(line);
  return report;
}

/** Prints the result of a run, and the next steps after a failure. Returns the exit code. */
export function printReport(
  report: RunReport,
  { options }: SharedInvocation,
  terminal: Terminal,
  advice: readonly string[],
): number {
  const { notes = [], problem } = report;
  const lines =
    options.format === "json"
      ? [printableJson(runReportJson(report))]
      : [...summaryLines(report, options.dryRun), ...[...notes, problem].map(escapeUnprintable), ...advice];
  for (const line of lines) if (line !== "") terminal.print(line);
  return report.ok ? 0 : 1;
}
