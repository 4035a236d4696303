/** The text at the end of a run. */

import { formatDuration } from "../../base/go/duration.ts";
import type { OptionDeclarations, OptionSource } from "../../base/options/options.ts";
import { shellQuote } from "../../base/text/shell-quote.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { RunReport } from "../../client/runs/types.ts";
import { type RunStatus, runStatuses } from "../../rpc/runs.ts";

/**
 * Replaces a member's status "ok" if its script has succeeded, but the deploy is still running or the service does not
 * work for clients. "ok" would then promise too much.
 */
export const installedLabel = "installed";

/** Returns the word for a member's status. Only a final success is "ok". */
export function statusLabel(status: RunStatus, { deploy, problems, state }: RunReport): string {
  const hasFault = problems.some(({ code }) => code === "service-fault");
  const isUnconfirmed = deploy !== undefined && (state === "running" || hasFault);
  return status === "ok" && isUnconfirmed ? installedLabel : status;
}

/** Returns one line for each group of members with the same status and reason. */
export function summaryLines(report: RunReport, dryRun: boolean): string[] {
  return runStatuses.flatMap((status) => {
    const results = report.results.filter((result) => result.status === status);
    return [...Map.groupBy(results, ({ reason }) => reason)].map(([reason, group]) => {
      const nodes = group.map(({ node }) => node);
      const word = dryRun && group[0]!.code === "would-run" ? "would run" : statusLabel(status, report);
      return escapeUnprintable(`${nodes.length} ${word}: ${nodes.join(", ")}${reason && ` (${reason})`}`);
    });
  });
}

/** Returns one line for each URL that worked when the deploy checked it. The other URLs have had a warning already. */
export function describeCheckedUrls({ urls = [] }: RunReport): string[] {
  return urls.flatMap(({ answers, state, url }) =>
    state === "works" ? `Checked ${url}: ${[...new Set(Object.values(answers))].join(", ")}` : [],
  );
}

/** Returns the `serf` command line with these flags and arguments, quoted for a shell and without the RPC key. */
export function formatRunCommand(
  declarations: OptionDeclarations,
  given: OptionSource,
  args: readonly string[],
  command = "run",
): string {
  const flags = Object.entries(given).flatMap(([name, values]) => {
    const { flag, type } = declarations[name]!;
    if (values === undefined || name === "rpcAuthKey") return [];
    if (values === true) return `-${flag}`;
    const asText = (value: unknown) => (type.name === "duration" ? formatDuration(Number(value)) : String(value));
    return [values].flat().map((value) => `-${flag}=${shellWord(asText(value))}`);
  });
  const terminator = args.some((word) => /^-./.test(word)) ? ["--"] : [];
  return [`serf ${command}`, ...flags, ...terminator, ...args.map(shellWord)].join(" ");
}

function shellWord(word: string): string {
  const quoted = shellQuote(word);
  return process.platform === "win32" && quoted !== word ? `"${word.replaceAll('"', '""')}"` : quoted;
}
