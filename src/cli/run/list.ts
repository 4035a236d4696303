/** The output of `serf run -list`. */

import { listAbridged } from "../../base/text/abridge.ts";
import { padColumns } from "../../base/text/columns.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { runReportJson } from "../../client/runs/report.ts";
import type { ListedRun, RunList } from "../../client/runs/types.ts";
import { displayProblem } from "../../platform/run-problem.ts";
import { describeCaller } from "../../rpc/runs.ts";
import type { Terminal } from "../command.ts";
import { printableJson } from "../output.ts";
import { statusLabel } from "./summary.ts";

const columnTitles = ["ID", "HANDLER", "STARTED", "BY", "STATE", "RESULTS"];
const namesMax = 5;

export function printRunList({ runs, unanswered }: RunList, format: string, terminal: Terminal): number {
  if (format === "json") terminal.print(printableJson({ runs: runs.map(runJson), unanswered }));
  else if (runs.length === 0) terminal.print("No member that answered remembers a run.");
  else {
    const rows = padColumns([columnTitles, ...runs.map((run) => toTableRow(run, terminal).map(escapeUnprintable))]);
    terminal.print(rows.map((row) => row.join("  ")).join("\n"));
  }
  const reasons = unanswered.map(({ node, reason }) => `${node} (${reason})`);
  const unansweredList = listAbridged(reasons, namesMax, ", ", ", and ");
  if (unansweredList !== "") terminal.printError(escapeUnprintable(`No list from ${unansweredList}`));
  return 0;
}

function toTableRow(run: ListedRun, { screen }: Terminal): string[] {
  const { deploy, from, id, name, notes = [], results, signer, startedMs, state, user } = run;
  const counts = new Map<string, number>();
  for (const word of results.map(({ phase, status }) => phase ?? statusLabel(status, run)))
    counts.set(word, (counts.get(word) ?? 0) + 1);
  const what = deploy ? `${deploy.service} ${deploy.version}${deploy.restart ? " (restart)" : ""}: ` : "";
  const summary = what + [...counts].map(([word, count]) => `${count} ${word}`).join(", ");
  // On a terminal, show "ann on lb-1 (unsigned)". In a pipe, keep "claimed:ann@lb-1", because scripts split at spaces.
  const caller =
    screen && signer === ""
      ? `${user && `${user} on `}${from} (unsigned)`
      : describeCaller({ From: from, Signer: signer, User: user });
  const trouble = (screen && describeDownTargets(run)) || appendableProblems(run);
  const outcome = [summary + trouble, ...notes].join(". ");
  return [id, name, formatTime(startedMs), caller, state, outcome];
}

/** Returns a text such as ", web-1 was down", if members that were down explain all problems of the run. */
function describeDownTargets({ problems, results, targets }: ListedRun): string | undefined {
  const down = targets.unreported.flatMap(({ node, status }) => (status === "unreachable" ? node : []));
  const missed = problems.find((problem) => problem.code === "missed")?.nodes;
  if (missed?.length !== down.length || results.length + down.length !== targets.count) return undefined;
  return `, ${listAbridged(down, namesMax)} ${down.length === 1 ? "was" : "were"} down`;
}

/** Returns the problems with the punctuation that joins them to the counts, as in "2 installed, but ...". */
function appendableProblems({ problems }: ListedRun): string {
  if (problems.length === 0) return "";
  const texts = problems.map((problem) => displayProblem(problem, "but "));
  return `${problems[0]!.code === "service-fault" ? "," : "."} ${texts.join(" ")}`;
}

function runJson(run: ListedRun) {
  const { results, ...head } = runReportJson(run);
  return {
    ...head,
    started: formatTime(run.startedMs),
    signer: run.signer || null,
    claimed_user: run.user,
    claimed_from: run.from,
    results: results.map(({ output: _, output_cut: __, ...result }) => result),
  };
}

/** Formats a time without milliseconds. Returns "unknown" if a member has sent a number that is not a time. */
function formatTime(ms: number): string {
  return (new Date(ms).toJSON() ?? "unknown").replace(/\.\d+Z$/, "Z");
}
