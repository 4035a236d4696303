import { markdownTable } from "../../../bench/support/table.ts";
import { listMarks } from "./marks.ts";
import { type CampaignRecord, type CampaignRun, increase, sumOf } from "./record.ts";

/** Steps that are no faults: what a cluster is there for, and what scenarios consist of anyway. */
const ordinarySteps = new Set([
  "addNodes",
  "wait",
  "calm",
  "event",
  "query",
  "call",
  "setTags",
  "repair",
  "heal",
  "resume",
]);

/** The record as a section of a page: one row for each version of the code that ran a part of it, then the faults, deliveries and marks of all, then what failed. */
export function renderLog(record: CampaignRecord): string {
  const { runs, ticks } = record;
  const total = sumOf(runs);
  const failures = runs.flatMap((run) => run.failures.map((failure) => ({ ...failure, version: run.version })));
  const rows = runs.map((run) =>
    cells(run, run.version, `${run.firstSeed} to ${run.lastSeed}`, String(run.failures.length)),
  );
  if (runs.length > 1) rows.push(cells(total, "together", "", String(failures.length)));
  return [
    markdownTable(
      ["version", "seeds", "of them", "failed", "hours of clusters", "hours of nodes", "million events"],
      rows,
    ),
    `Each seed is ${group(ticks)} ticks of 200 ms of faults, and the calm after them. ${faultsOf(runs)}`,
    deliveriesOf(runs),
    marksOf(runs),
    ...failures.map(
      ({ seed, checker, problem, version }) => `- Seed ${seed} with ${version}, found by \`${checker}\`: ${problem}.`,
    ),
  ].join("\n\n");
}

function cells(
  { seeds, simulatedMs, nodeMs, events }: Pick<CampaignRun, "seeds" | "simulatedMs" | "nodeMs" | "events">,
  version: string,
  range: string,
  failed: string,
): string[] {
  const hours = (ms: number) => group(Math.round(ms / 3_600_000));
  return [version, range, group(seeds), failed, hours(simulatedMs), hours(nodeMs), group(Math.round(events / 1e6))];
}

function faultsOf(runs: readonly CampaignRun[]): string {
  const steps = sumUp(runs.map((run) => run.steps));
  const traffic = sumUp(runs.map((run) => run.traffic));
  const faults = Object.entries(steps)
    .filter(([kind]) => !ordinarySteps.has(kind))
    .sort((a, b) => b[1] - a[1])
    .map(([kind, times]) => `${group(times)} \`${kind}\``);
  const { packets = 0, lost = 0, cut = 0, duplicated = 0, reordered = 0, streams = 0, streamsBroken = 0 } = traffic;
  return [
    `Steps that did harm: ${faults.join(", ")}.`,
    `Of ${group(packets)} packets ${group(lost)} were lost, ${group(cut)} met a cut, ${group(duplicated)} came twice and ${group(reordered)} late;`,
    `of ${group(streams)} streams ${group(streamsBroken)} broke.`,
  ].join(" ");
}

function deliveriesOf(runs: readonly CampaignRun[]): string {
  const missing = sumUp(runs.map((run) => run.missing));
  const rows = Object.entries(sumUp(runs.map((run) => run.deliveries)))
    .filter(([, count]) => count > 0)
    .sort(([a], [b]) => a.localeCompare(b, "en"))
    .map(([key, count]) => {
      const [checker, reason] = key.split(": ");
      const duty = reason === undefined ? "required" : `excused: ${reason}`;
      return [`\`${checker}\``, duty, group(count), reason === undefined ? "" : group(missing[key] ?? 0)];
    });
  return markdownTable(["checker", "deliveries and other cases", "number", "excused and not met"], rows);
}

function marksOf(runs: readonly CampaignRun[]): string {
  const reached = sumUp(runs.map((run) => run.marks));
  const all = listMarks();
  const unreached = all.filter((name) => reached[name] === undefined);
  const summary = `The seeds reached ${all.length - unreached.length} of the ${all.length} marked branches of the core.`;
  return unreached.length === 0
    ? summary
    : `${summary} No seed reached:\n\n${unreached.map((name) => `- ${name}`).join("\n")}`;
}

function sumUp(records: readonly Readonly<Record<string, number>>[]): Record<string, number> {
  const sums: Record<string, number> = {};
  for (const one of records) for (const [key, count] of Object.entries(one)) increase(sums, key, count);
  return sums;
}

/** 1234567: 1,234,567. */
function group(count: number): string {
  return count.toLocaleString("en-US");
}
