import { messageOf } from "../../base/errors.ts";
import { escapeUnprintable } from "../../base/unprintable.ts";
import type { SerfClient } from "../../client/client.ts";
import { runReportJson } from "../../client/runs/report.ts";
import type { RunOptions, RunReport, RunTargets } from "../../client/runs/types.ts";
import { runPayloadBytesMax, runPayloadTooLarge } from "../../rpc/runs.ts";
import { fail } from "../advice.ts";
import { defineCommand, misused, type Terminal } from "../command.ts";
import { printableJson } from "../output.ts";
import { printRunList } from "../run/list.ts";
import { LiveView } from "../run/live-view.ts";
import { findMistake, type RunInvocation, runOptions } from "../run/options.ts";
import { LabelledOutput } from "../run/output-lines.ts";
import { exactly, formatRunCommand, summaryLines } from "../run/summary.ts";
import { separateTags } from "../tags.ts";
import { withAgent } from "../with-agent.ts";

export const runCommand = defineCommand({
  name: "run",
  usage: "[options] name [payload]",
  synopsis: "Run a handler on members and report each result",
  description: [
    "Run the handler run:NAME on members, and print their output and results.",
    "Agents declare it with -event-handler=run:NAME=SCRIPT. The payload is the script's standard input. The payload - reads up to 16 MiB from standard input.",
    "Each target ends as ok, failed, timeout, refused, unreachable, unknown or skipped. The exit code is 0 only if there is a target and all are ok.",
    "Ctrl-C starts no more scripts and waits for the running ones. A second Ctrl-C, SIGTERM and SIGHUP end the command with its summary, and they continue. -cancel stops them.",
  ],
  example: "run -service web -batch 1 -drain 10s -wait-healthy deploy v1.2.3",
  options: runOptions,
  async run(invocation, terminal) {
    const { options } = invocation;
    const mistake = findMistake(invocation);
    if (mistake !== undefined) return misused(mistake, invocation, terminal);
    const tags: Record<string, string[]> = Object.create(null);
    try {
      for (const [key, value] of separateTags(options.tags).flatMap(Object.entries))
        tags[key] = [...(tags[key] ?? []), value];
    } catch (error) {
      return fail(`Error: ${messageOf(error)}`, terminal);
    }
    const targets = {
      ...(options.nodes.length > 0 && { nodes: options.nodes }),
      ...(options.tags.length > 0 && { tags }),
      ...(options.service !== "" && { service: options.service }),
    };
    // A closed pipe ends the process at once, as in `serf run deploy | head -1`. That is not a success.
    const { exitCode } = process;
    process.exitCode = 1;
    const { cancel, list, result, sign } = options;
    const failure = cancel ? "Nothing was cancelled" : list || result ? "Error reading results" : "Nothing was run";
    const code = await withAgent(options, terminal, failure, async (client) => {
      if (list) return printRunList(await client.listRuns(targets), options.format, terminal);
      const report = await (cancel
        ? client.cancelRun(cancel, { ...targets, sign: sign || undefined })
        : result
          ? client.runResult(result, targets)
          : follow(client, targets, invocation, terminal));
      if (options.format === "json") terminal.print(printableJson(runReportJson(report)));
      else printText(report, invocation, terminal);
      return report.ok ? 0 : 1;
    });
    process.exitCode = exitCode;
    return code;
  },
});

/** Performs the run, and shows its progress. */
async function follow(
  client: SerfClient,
  targets: RunTargets,
  { options, given, args }: RunInvocation,
  terminal: Terminal,
): Promise<RunReport> {
  const [name = "", argument] = args;
  const payload = argument === "-" ? await readInput() : argument;
  const { drainMs, dryRun, pauseMs, timeoutMs, waitHealthy, waitRestart, healthTimeoutMs } = options;
  // The client checks the size.
  const size = (/^\d+$/.test(options.batch) ? Number(options.batch) : options.batch) as RunOptions["batch"];
  const view = new LiveView(name, terminal);
  const [stop, leave] = [new AbortController(), new AbortController()];
  terminal.onInterrupt(() => {
    if (stop.signal.aborted) return leave.abort();
    view.note("Starting no more scripts, and waiting for the running ones. Press Ctrl-C again to exit.");
    stop.abort();
  });
  terminal.onTerminate?.(() => leave.abort());
  try {
    return await client.run(name, payload, {
      ...targets,
      batch: "batch" in given ? size : undefined,
      maxFailures: "maxFailures" in given ? options.maxFailures : undefined,
      minAvailable: "minAvailable" in given ? options.minAvailable : undefined,
      restartTimeoutMs: "restartTimeoutMs" in given ? options.restartTimeoutMs : undefined,
      sign: options.sign || undefined,
      drainMs,
      waitRestart,
      dryRun,
      pauseMs,
      timeoutMs,
      waitHealthy,
      healthTimeoutMs,
      stopSignal: stop.signal,
      signal: leave.signal,
      onProgress: async (progress) => {
        if (dryRun || options.format === "json") return;
        view.show(progress);
        await terminal.flushed();
      },
      onNotice: (notice) => view.notice(notice),
    });
  } finally {
    view.end();
  }
}

async function readInput(): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin) {
    bytes += chunk.length;
    if (bytes > runPayloadBytesMax) throw new Error(runPayloadTooLarge);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function printText(report: RunReport, invocation: RunInvocation, terminal: Terminal): void {
  const { cancel, dryRun, result } = invocation.options;
  const { notes = [], problem, results, state } = report;
  const lines = new LabelledOutput(
    results.map(({ node }) => node),
    terminal,
  );
  for (const { node, output, outputCut } of result === "" ? [] : results)
    if (output !== "") lines.print(node, outputCut ? `[earlier output was cut]\n${output}` : output);
  const isNew = result === "" && cancel === "" && !dryRun;
  const underWay = result !== "" && state === "running" ? "The run is under way." : "";
  const about = [...notes, problem, underWay].map(escapeUnprintable);
  for (const line of [...summaryLines(results, dryRun), ...about, ...(isNew ? nextSteps(report, invocation) : [])])
    if (line !== "") terminal.print(line);
}

function nextSteps({ id, results }: RunReport, { given, args }: RunInvocation): string[] {
  const rest = results.filter(({ status }) => status !== "ok");
  if (rest.length === 0) return [];
  const { nodes, service, tags, rpcAddress } = given;
  const recall = formatRunCommand(runOptions, { rpcAddress, nodes, tags, service, result: id }, []);
  const repeat = formatRunCommand(runOptions, { ...given, nodes: rest.map(({ node }) => exactly(node)) }, args);
  return [
    rest.some(({ status }) => status === "unknown")
      ? `\nIf the status is unknown, the script may have run. Check first:\n  ${recall}`
      : "",
    rest.some(({ reason }) => reason.includes("-min-available is"))
      ? '\nRepair the other instances first, or forget retired ones with "serf force-leave -prune". A service that is wholly down gets its fix with -service.\nTo accept an outage, add -min-available 0.'
      : "",
    `\nTo repeat the run for the rest${args[1] === "-" ? ", with the same input" : ""}:\n  ${repeat}`,
  ];
}
