// `npm run experiment -- lifeguard [--quick] [--workers 2] [--json FILE]`: the experiment of Lifeguard's authors. Some of
// 128 nodes stall in cycles for two minutes. It compares plain SWIM, each part of Lifeguard, all parts, and the defaults
// of serf-ts. FP counts how often a node marked a healthy member as failed, and FP- how often a healthy node did.
// `--json` keeps results for the next run. It takes ten minutes on two cores, or two with `--quick`.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { distributionOf } from "../../src/simulator/statistics.ts";
import { runTasks } from "../../test/support/measuring/worker-pool.ts";
import { markdownTable } from "../support/table.ts";
import type { Cell, CellResult, DetectionTask, DetectionTimes, Variant } from "./lifeguard-run.ts";
import { variants } from "./lifeguard-run.ts";

const { values } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    workers: { type: "string", default: "2" },
    json: { type: "string" },
  },
});
const nodes = 128;
const forMs = 120_000;
const slowCounts = values.quick ? [8, 32] : [1, 4, 8, 16, 32];
const cycles: readonly (readonly [pauseMs: number, runMs: number])[] = values.quick
  ? [[16_384, 64]]
  : [
      [8_192, 256],
      [16_384, 64],
    ];
const names = Object.keys(variants) as Variant[];

const cells: Cell[] = cycles.flatMap(([pauseMs, runMs]) =>
  slowCounts.flatMap((slow) => names.map((variant) => ({ variant, nodes, slow, pauseMs, runMs, forMs, seed: 1 }))),
);
const detections: DetectionTask[] = names.map((variant) => ({
  variant,
  nodes,
  dead: 4,
  seeds: values.quick ? [1] : [1, 2, 3, 4, 5, 6, 7, 8],
}));
interface Kept {
  readonly results: CellResult[];
  readonly detections: [Variant, DetectionTimes][];
}

const kept: Kept =
  values.json !== undefined && existsSync(values.json)
    ? JSON.parse(readFileSync(values.json, "utf8"))
    : { results: [], detections: [] };
const { results } = kept;
const times = new Map(kept.detections);
const isSame = (one: Cell, other: Cell) =>
  one.variant === other.variant && one.slow === other.slow && one.pauseMs === other.pauseMs;
await runTasks<Cell | DetectionTask, CellResult | DetectionTimes>(
  new URL("lifeguard-worker.ts", import.meta.url),
  [
    ...detections.filter(({ variant }) => !times.has(variant)),
    ...cells.filter((cell) => !results.some((result) => isSame(result, cell))),
  ],
  Number(values.workers),
  (answer, { variant }, left) => {
    if ("firstMs" in answer) times.set(variant, answer);
    else results.push(answer);
    if (values.json !== undefined)
      writeFileSync(values.json, `${JSON.stringify({ results, detections: [...times] } satisfies Kept, null, 1)}\n`);
    console.error(`${left} left: ${JSON.stringify(answer).slice(0, 200)}`);
  },
);

console.log(`${totals()}\n\n${byCycle()}`);
const [swim, lifeguard] = [totalOf("SWIM"), totalOf("Lifeguard")];
console.log(
  `\n${swim} false positives without Lifeguard, ${lifeguard} with all of it: ${(swim / Math.max(1, lifeguard)).toFixed(0)} times fewer`,
);
if (swim < 50 * lifeguard) process.exitCode = 1;

function totals(): string {
  const rows = names.map((variant) => {
    const own = results.filter((result) => result.variant === variant);
    const { firstMs, allMs } = times.get(variant)!;
    const [first, all] = [distributionOf(firstMs)!, distributionOf(allMs)!];
    const sum = (of: (result: CellResult) => number) => own.reduce((total, result) => total + of(result), 0);
    const falsePositives = sum((result) => result.falsePositives);
    const falsePositivesAtHealthy = sum((result) => result.falsePositivesAtHealthy);
    const perSecond = (own.length * nodes * forMs) / 1000;
    return [
      variant,
      `${falsePositives} (${percent(falsePositives, totalOf("SWIM"))})`,
      `${falsePositivesAtHealthy} (${percent(falsePositivesAtHealthy, sumAtHealthy("SWIM"))})`,
      `${seconds(first.median)} / ${seconds(first.max)}`,
      `${seconds(all.median)} / ${seconds(all.max)}`,
      (sum(({ packets }) => packets) / perSecond).toFixed(1),
      (sum(({ bytes }) => bytes) / perSecond / 1000).toFixed(2),
    ];
  });
  return markdownTable(
    [
      "",
      "FP",
      "FP-",
      "first detection, median / last",
      "known to all, median / last",
      "packets/s per node",
      "kB/s per node",
    ],
    rows,
  );
}

function byCycle(): string {
  const rows = cycles.flatMap(([pauseMs, runMs]) =>
    slowCounts.map((slow) => [
      `${pauseMs / 1000} s`,
      `${runMs} ms`,
      String(slow),
      ...names.map((variant) => {
        const result = results.find((one) => one.variant === variant && one.slow === slow && one.pauseMs === pauseMs)!;
        return `${result.falsePositives} / ${result.falsePositivesAtHealthy}`;
      }),
    ]),
  );
  return markdownTable(["stalled", "running", "slow members", ...names.map((name) => `${name}: FP / FP-`)], rows);
}

function totalOf(variant: Variant): number {
  return results.filter((one) => one.variant === variant).reduce((total, one) => total + one.falsePositives, 0);
}

function sumAtHealthy(variant: Variant): number {
  return results
    .filter((one) => one.variant === variant)
    .reduce((total, one) => total + one.falsePositivesAtHealthy, 0);
}

function percent(part: number, whole: number): string {
  return whole === 0 ? "-" : `${((100 * part) / whole).toPrecision(3)} %`;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
