import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { SerfClient } from "../../client/client.ts";
import { rollbackCommand } from "../../client/rollback/rollback.ts";
import type { RunReport, RunTargets } from "../../client/runs/types.ts";
import { runPayloadBytesMax, runPayloadTooLarge } from "../../rpc/runs.ts";
import { defineCommand, misused, type Terminal } from "../command.ts";
import { printRunList } from "../run/list.ts";
import { adviseAfterRun, printLikelyMistakes } from "../run/next-steps.ts";
import { findUsageError, type RunInvocation, runOptions } from "../run/options.ts";
import { LabelledOutput } from "../run/output-lines.ts";
import { printReport, runWithProgress, withTargets } from "../run/perform.ts";
import { describeServing, findRollbackOffers } from "../run/rollback-advice.ts";

const handlerAdvice =
  'A run starts a handler, not a command. Declare one on each agent with -event-handler=run:NAME=SCRIPT, and use "serf run NAME".';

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
  example: "run -tag role=web -batch 1 -drain 10s -wait-restart reboot",
  options: runOptions,
  async run(invocation, terminal) {
    const mistake = findUsageError(invocation);
    if (mistake !== undefined) return misused(mistake, invocation, terminal);
    const { cancel, format, list, result, service, sign } = invocation.options;
    const failure = cancel ? "Nothing was cancelled" : list || result ? "Error reading results" : "Nothing was run";
    const print = (report: RunReport, ...advice: string[]) => printReport(report, invocation, terminal, advice);
    return withTargets(invocation, terminal, failure, async (client, chosen) => {
      const targets = { ...chosen, ...(service !== "" && { service }) };
      if (list) {
        const found = await client.listRuns(targets);
        const code = printRunList(found, format, terminal);
        if (found.runs.length === 0) await printLikelyMistakes(invocation, service, client, terminal);
        return code;
      }
      if (cancel) return print(await client.cancelRun(cancel, { ...targets, sign: sign || undefined }));
      if (result) {
        const report = await client.runResult(result, targets);
        if (format === "json") return print(report);
        printOutput(report, terminal);
        const code = print(report, report.state === "running" ? "The run is under way." : "");
        await printDeployAdvice(report, client, terminal);
        return code;
      }
      return runHandler(client, targets, invocation, terminal);
    });
  },
});

async function runHandler(client: SerfClient, targets: RunTargets, invocation: RunInvocation, terminal: Terminal) {
  const { dryRun, service, waitRestart } = invocation.options;
  const [name = "", argument] = invocation.args;
  const payload = argument === "-" ? await readInput() : argument;
  const report = await runWithProgress({ title: name }, invocation, terminal, (options) =>
    client.run(name, payload, { ...options, ...targets, waitRestart }),
  );
  const code = printReport(
    report,
    invocation,
    terminal,
    dryRun ? [] : await adviseAfterRun(report, invocation, client),
  );
  if (report.results.length === 0) await printLikelyMistakes(invocation, service, client, terminal);
  else if (report.results.every(({ code }) => code === "no-handler")) terminal.printError(handlerAdvice);
  return code;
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

async function printDeployAdvice(report: RunReport, client: SerfClient, terminal: Terminal): Promise<void> {
  const { deploy } = report;
  if (deploy === undefined) return;
  const { offers, serving } = await findRollbackOffers(report, client);
  const verb = deploy.restart ? "restarts" : "deploys";
  terminal.printError(escapeUnprintable(`The run ${verb} version ${deploy.version} of ${deploy.service}.`));
  for (const step of serving) terminal.printError(describeServing(step));
  for (const { purpose, steps } of offers)
    terminal.printError(escapeUnprintable(`${purpose}: ${rollbackCommand(steps)}`));
}

function printOutput({ results }: RunReport, terminal: Terminal): void {
  const lines = new LabelledOutput(
    results.map(({ node }) => node),
    terminal,
  );
  for (const { node, output, outputCut } of results)
    if (output !== "") lines.print(node, outputCut ? `[earlier output was cut]\n${output}` : output);
}
