/** Results of trials as a table for the page, and as a line or two while they come in. */

import { markdownTable } from "../../bench/support/table.ts";
import type { Distribution } from "../../src/simulator/statistics.ts";
import type { EventCount } from "./ledger.ts";
import type { MeasuredResult } from "./results-file.ts";
import type { Telling, TrialResult } from "./trial.ts";

type Column = readonly [heading: string, cell: (result: MeasuredResult) => string];

const columns: readonly Column[] = [
  ["fault", ({ title }) => title],
  ["passed", ({ problems }) => (problems.length === 0 ? "yes" : "NO")],
  ["false failures: serf-ts / HashiCorp", ({ falseFailures }) => `${falseFailures.byOurs} / ${falseFailures.byDebian}`],
  ["events", (result) => result.events.accepted.toLocaleString("en-US")],
  ["lost at serf-ts", ({ ours }) => lostAtSound(ours)],
  ["lost at HashiCorp Serf", ({ debian }) => lostAtSound(debian)],
];

export function formatResults(results: readonly MeasuredResult[]): string {
  return markdownTable(
    columns.map(([heading]) => heading),
    results.map((result) => columns.map(([, cell]) => cell(result))),
  );
}

export function describeResult(result: TrialResult): string {
  const { ours, debian, falseFailures, events, agreedAfterMs, problems } = result;
  return [
    `  ${result.evidence}; ${events.accepted} events, ${events.refused} refused or unanswered; agreed after ${agreedAfterMs === undefined ? "NEVER" : seconds(agreedAfterMs)}`,
    `  lost: ${lost("ours", ours)}; ${lost("Debian's", debian)}; twice ${ours.twice} / ${debian.twice}, again ${ours.again} / ${debian.again}`,
    `  ms p50 / p99: to ours ${delays(ours.delayMs.ours)} from ours, ${delays(ours.delayMs.debian)} from Debian's; to Debian's ${delays(debian.delayMs.ours)}, ${delays(debian.delayMs.debian)}; false failures ${falseFailures.byOurs} / ${falseFailures.byDebian}, longest ${seconds(falseFailures.longestMs)}`,
    ...problems.map((problem) => `  BROKEN: ${problem}`),
  ].join("\n");
}

function lostAtSound({ sound: { ours, debian } }: Telling): string {
  return share({ due: ours.due + debian.due, lost: ours.lost + debian.lost });
}

function lost(where: string, { sound, hit }: Telling): string {
  return `at ${where} ${share(sound.ours)} of ours, ${share(sound.debian)} of Debian's (${share(hit)} where hit)`;
}

function share({ due, lost }: EventCount): string {
  if (due === 0) return "";
  if (lost === 0) return "0";
  const percent = (100 * lost) / due;
  return `${percent < 0.01 ? "< 0.01" : percent.toFixed(2)} % (${lost.toLocaleString("en-US")})`;
}

function delays(delayMs: Distribution | undefined): string {
  return delayMs === undefined ? "" : `${Math.round(delayMs.median)} / ${Math.round(delayMs.p99)}`;
}

function seconds(ms: number): string {
  return ms < 10_000 ? `${(ms / 1000).toFixed(1)} s` : `${Math.round(ms / 1000)} s`;
}
