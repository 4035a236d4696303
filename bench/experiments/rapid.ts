// `npm run experiment -- rapid [--nodes 1000] [--workers 1] [--json FILE] [--limit N]`: the experiment of Rapid's
// authors, with memberlist alone and LAN settings. 1 % of the nodes have a bad network for five minutes. A view is the
// list of members that a healthy node has marked as failed. `--json` keeps results for the next run, and `--limit` runs
// at most N rows. Each row takes about five minutes on one core.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { distributionOf } from "../../src/simulator/statistics.ts";
import { runTasks } from "../../test/support/measuring/worker-pool.ts";
import { markdownTable } from "../support/table.ts";
import { type Fault, faults, type RapidResult, type RapidTask, type Variant, variants } from "./rapid-run.ts";

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "1000" },
    workers: { type: "string", default: "1" },
    json: { type: "string" },
    limit: { type: "string", default: "100" },
  },
});
const forMs = 300_000;
const nodes = Number(values.nodes);
const all = Object.keys(faults).flatMap((fault) =>
  Object.keys(variants).map(
    (variant): RapidTask => ({ fault: fault as Fault, variant: variant as Variant, nodes, forMs, seed: 1 }),
  ),
);
const results: RapidResult[] =
  values.json !== undefined && existsSync(values.json) ? JSON.parse(readFileSync(values.json, "utf8")) : [];
await runTasks<RapidTask, RapidResult>(
  new URL("rapid-worker.ts", import.meta.url),
  all.filter((task) => find(task) === undefined).slice(0, Number(values.limit)),
  Number(values.workers),
  (result, _, left) => {
    results.push(result);
    if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(results)}\n`);
    console.error(`${left} left`);
  },
);
const page = markdownTable(
  [
    "fault of 1 %",
    "settings",
    "healthy nodes that change their view per second, mean",
    "seconds with changes",
    "last change",
    "different views at once, median / most",
    "seconds with one common view",
    "changes about healthy members",
    "all faulty nodes removed from all views",
  ],
  done().map(row),
);
console.log(page);

function find({ fault, variant, nodes: size }: RapidTask): RapidResult | undefined {
  return results.find((one) => one.fault === fault && one.variant === variant && one.nodes === size);
}

/** What there is by now, in the order of the tasks. */
function done(): RapidResult[] {
  return all.flatMap((task) => find(task) ?? []);
}

function row({ fault, variant, changes, views, changesOfHealthy, removedAllMs }: RapidResult): string[] {
  const seconds = changes.length;
  const { median, max } = distributionOf(views)!;
  const last = changes.findLastIndex((count) => count > 0);
  return [
    fault,
    variant,
    (changes.reduce((total, count) => total + count, 0) / seconds).toFixed(1),
    `${changes.filter((count) => count > 0).length} of ${seconds}`,
    last < 0 ? "none" : `after ${last + 1} s`,
    `${median} / ${max}`,
    `${views.filter((count) => count === 1).length} of ${seconds}`,
    String(changesOfHealthy),
    removedAllMs === undefined ? "never" : `after ${removedAllMs / 1_000} s`,
  ];
}
