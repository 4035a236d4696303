import { messageOf } from "../../base/errors.ts";
import { boolean, durationMs, integer, text, texts } from "../../base/options.ts";
import type { SerfClient } from "../../client/client.ts";
import { runReportJson } from "../../client/runs/report.ts";
import type { RunOptions, RunReport, RunTargets } from "../../client/runs/types.ts";
import { runPayloadBytesMax, runPayloadTooLarge, runWaitMsMax } from "../../rpc/runs.ts";
import { fail } from "../advice.ts";
import { defineCommand, type Invocation, misused, type Terminal } from "../command.ts";
import { formatOption, printableJson } from "../output.ts";
import { rpcOptions } from "../rpc-options.ts";
import { LiveView, labelLines, nameWidth } from "../run/live-view.ts";
import { exactly, formatRunCommand, summaryLines } from "../run/summary.ts";
import { separateTags } from "../tags.ts";
import { withAgent } from "../with-agent.ts";

const runOptions = {
  nodes: {
    type: texts(),
    default: [],
    doc: "Run on members whose name matches. Repeatable.",
    flag: "node",
    refusesEmpty: true,
    valueName: "regexp",
    suggests: "members",
  },
  tags: {
    type: texts(),
    default: [],
    doc: "Run on members whose tag matches. Repeatable. All must match. key=^$ selects members that lack the tag.",
    flag: "tag",
    refusesEmpty: true,
    valueName: "key=regexp",
  },
  dryRun: {
    type: boolean(),
    default: false,
    doc: "Only list the targets, and whether each has the handler.",
    flag: "dry-run",
    refusesEmpty: true,
  },
  batch: {
    type: text(),
    default: "",
    doc: "Run in batches of this size, such as 2 or 25%.",
    flag: "batch",
    refusesEmpty: true,
    valueName: "size",
  },
  pauseMs: { type: durationMs(0, runWaitMsMax), default: 0, doc: "Time between two batches.", flag: "pause" },
  timeoutMs: {
    type: durationMs(0, runWaitMsMax),
    default: 0,
    doc: "Stop each script after this time. With 0, only the timeout of its handler applies.",
    flag: "timeout",
  },
  maxFailures: {
    type: integer(0, 2 ** 31 - 1),
    default: 0,
    doc: "Start no more when more targets than this are not ok. Without this flag and -batch, all targets run.",
    valueName: "number",
    flag: "max-failures",
    refusesEmpty: true,
  },
  waitHealthy: {
    type: boolean(),
    default: false,
    doc: "After each script, wait until the member's checks have passed again.",
    flag: "wait-healthy",
    refusesEmpty: true,
  },
  healthTimeoutMs: {
    type: durationMs(1, runWaitMsMax),
    default: 60_000,
    doc: "With -wait-healthy: a member has failed if its checks do not pass in this time.",
    flag: "health-timeout",
  },
  result: {
    type: text(),
    default: "",
    doc: "Run nothing, and print the results of an earlier run.",
    flag: "result",
    refusesEmpty: true,
    valueName: "id",
  },
  format: formatOption("Output format: text, printed live, or json, printed at the end."),
  ...rpcOptions,
} as const;

type RunInvocation = Invocation<typeof runOptions>;

export const runCommand = defineCommand({
  name: "run",
  usage: "[options] name [payload]",
  synopsis: "Run a handler on members and report each result",
  description: [
    "Run the handler run:NAME on members, and print their output and results.",
    "Agents declare it with -event-handler=run:NAME=SCRIPT. The payload is the script's standard input. The payload - reads up to 16 MiB from standard input.",
    "Each target ends as ok, failed, timeout, refused, unreachable, unknown or skipped. The exit code is 0 only if there is a target and all are ok.",
    "Ctrl-C starts no more scripts and waits for the running ones. A second Ctrl-C exits, and they continue.",
  ],
  example: "run -tag role=web -batch 2 deploy v1.2.3",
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
    };
    // A closed pipe ends the process at once, as in `serf run deploy | head -1`. That is not a success.
    const { exitCode } = process;
    process.exitCode = 1;
    const isRecall = options.result !== "";
    const code = await withAgent(
      options,
      terminal,
      isRecall ? "Error reading results" : "Nothing was run",
      async (client) => {
        const report = await (isRecall
          ? client.runResult(options.result, targets)
          : follow(client, targets, invocation, terminal));
        if (options.format === "json") terminal.print(printableJson(runReportJson(report)));
        else printText(report, invocation, terminal);
        return report.ok ? 0 : 1;
      },
    );
    process.exitCode = exitCode;
    return code;
  },
});

function findMistake({ options, given, args }: RunInvocation): string | undefined {
  if (options.format !== "text" && options.format !== "json")
    return `Invalid format: ${options.format}. Use text or json.`;
  if ("result" in given) return args.length > 0 ? "-result takes the ID of a run, and no name or payload." : undefined;
  if (args.length === 0) return "The name of a handler must be specified.";
  if (args.length > 2) return "Too many arguments. Put a payload with spaces into quotes.";
  if ("pauseMs" in given && !("batch" in given)) return "-pause needs -batch.";
  if ("healthTimeoutMs" in given && !options.waitHealthy) return "-health-timeout needs -wait-healthy.";
  return undefined;
}

/** Performs the run, and shows its progress. */
async function follow(
  client: SerfClient,
  targets: RunTargets,
  { options, given, args }: RunInvocation,
  terminal: Terminal,
): Promise<RunReport> {
  const [name = "", argument] = args;
  const payload = argument === "-" ? await readInput() : argument;
  const { dryRun, pauseMs, timeoutMs, waitHealthy, healthTimeoutMs } = options;
  // The client checks the size.
  const size = (/^\d+$/.test(options.batch) ? Number(options.batch) : options.batch) as RunOptions["batch"];
  const view = new LiveView(name, terminal);
  const [stop, leave] = [new AbortController(), new AbortController()];
  terminal.onInterrupt(() => {
    if (stop.signal.aborted) return leave.abort();
    view.note("Starting no more scripts, and waiting for the running ones. Press Ctrl-C again to exit.");
    stop.abort();
  });
  try {
    return await client.run(name, payload, {
      ...targets,
      batch: "batch" in given ? size : undefined,
      maxFailures: "maxFailures" in given ? options.maxFailures : undefined,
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
  const { dryRun, result } = invocation.options;
  const before = result === "" ? [] : rememberedOutput(report);
  const after = result === "" && !dryRun ? nextSteps(report, invocation) : [];
  for (const line of [...before, ...summaryLines(report.results, dryRun), report.problem, ...after])
    if (line !== "") terminal.print(line);
}

function rememberedOutput({ results }: RunReport): string[] {
  const width = nameWidth(results.map(({ node }) => node));
  return results
    .filter(({ output }) => output !== "")
    .map(({ node, output, outputCut }) =>
      labelLines(node, width, outputCut ? `[earlier output was cut]\n${output}` : output),
    );
}

function nextSteps({ id, results }: RunReport, { given, args }: RunInvocation): string[] {
  const rest = results.filter(({ status }) => status !== "ok");
  if (rest.length === 0) return [];
  const { nodes, tags, rpcAddress } = given;
  const recall = formatRunCommand(runOptions, { rpcAddress, nodes, tags, result: id }, []);
  const repeat = formatRunCommand(runOptions, { ...given, nodes: rest.map(({ node }) => exactly(node)) }, args);
  return [
    rest.some(({ status }) => status === "unknown")
      ? `\nIf the status is unknown, the script may have run. Check first:\n  ${recall}`
      : "",
    `\nTo repeat the run for the rest${args[1] === "-" ? ", with the same input" : ""}:\n  ${repeat}`,
  ];
}
