// `npm run bench -- members [COUNT ...] [--runs 3] [--skip plugins,restart] [--beside FOLDER ...]`: what a large cluster
// costs one real agent, beside HashiCorp Serf. This process plays all other members, by default 10,000. `--beside` adds
// the agent of another built checkout, such as a release. It needs Linux and haproxy, and runs in a network of its own.

import { spawnSync } from "node:child_process";
import { cpus } from "node:os";
import { basename, resolve } from "node:path";
import { parseArgs } from "node:util";
import { programOf } from "../test/support/agents/serf-command.ts";
import { median } from "../test/support/measuring/median.ts";
import { inSandbox, type Sandbox } from "../test/support/sandbox.ts";
import { type Figures, measurePlugin, measureRestart, measureWork, type SetUp } from "./members/scenarios.ts";
import { markdownTable, withUnit } from "./support/table.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "3" },
    skip: { type: "string", default: "" },
    beside: { type: "string", multiple: true, default: [] },
    "in-own-network": { type: "boolean", default: false },
  },
});
if (!values["in-own-network"]) {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--in-own-network"];
  const words = ["--map-root-user", "--net", "sh", "-c", 'PATH=$PATH:/sbin ip link set lo up && exec "$@"', "sh"];
  process.exit(spawnSync("unshare", [...words, ...again], { stdio: "inherit" }).status ?? 1);
}

interface Contender extends Omit<SetUp, "count"> {
  readonly title: string;
}
type Scenario = (sandbox: Sandbox, setUp: SetUp) => Promise<Figures>;
/** For the title of each row, the figures of each contender's runs. */
type Results = Map<string, Map<Contender, number[]>>;

const runs = Number(values.runs);
const skipped = values.skip.split(",");
const own: Contender = { title: "serf-ts", kind: "ours", command: programOf("ours") };
const reference: Contender = { title: "HashiCorp Serf", kind: "debian", command: programOf("debian") };
const contenders = [own, ...values.beside.map(describeCheckout), reference];

for (const count of positionals.length > 0 ? positionals.map(Number) : [10_000]) {
  const results: Results = new Map();
  await collect(results, count, contenders, measureWork);
  for (const plugin of skipped.includes("plugins") ? [] : (["dns", "haproxy", "dashboard"] as const))
    await collect(results, count, [own], (sandbox, setUp) => measurePlugin(sandbox, setUp, plugin));
  if (!skipped.includes("restart")) await collect(results, count, contenders, measureRestart);
  const machine = `Node ${process.version}, ${cpus().length} x ${cpus()[0]?.model.trim()}`;
  console.log(`${new Date().toISOString().slice(0, 10)}, ${machine}, runs: ${runs}\n\n${render(results, count)}\n`);
}

function describeCheckout(folder: string): Contender {
  return { title: basename(folder), kind: "ours", command: [process.execPath, resolve(folder, "dist/serf.cjs")] };
}

/** Runs the scenario with the contenders alternately, until each has every figure `runs` times. */
async function collect(results: Results, count: number, all: readonly Contender[], scenario: Scenario): Promise<void> {
  const unfinished = new Set(all);
  for (let run = 1; unfinished.size > 0; run++) {
    if (run > runs + 20) throw new Error("The agent's own push/pulls have disturbed a phase in 20 runs.");
    for (const contender of unfinished) {
      process.stderr.write(`${count} members, ${contender.title}, run ${run} ...\n`);
      const figures = await inSandbox((sandbox) => scenario(sandbox, { ...contender, count }));
      const counts = Object.entries(figures).map(([title, figure]) => addFigure(results, title, contender, figure));
      if (Math.min(...counts) === runs) unfinished.delete(contender);
    }
  }
}

/** Keeps the first `runs` figures of a cell. Returns how many the cell has. */
function addFigure(results: Results, title: string, contender: Contender, figure: number | undefined): number {
  const row = results.get(title) ?? new Map<Contender, number[]>();
  const cell = row.get(contender) ?? [];
  results.set(title, row.set(contender, cell));
  if (figure !== undefined && cell.length < runs) cell.push(figure);
  return cell.length;
}

function render(results: Results, count: number): string {
  const head = [`${count.toLocaleString("en-US")} members`, ...contenders.map(({ title }) => title), "Ratio"];
  const rows = [...results].map(([title, row]) => {
    const [ours, theirs] = [row.get(own)!, row.get(reference)];
    const ratio = theirs === undefined ? "" : (median(ours) / median(theirs)).toFixed(2);
    return [title, ...contenders.map((contender) => renderCell(row.get(contender))), ratio];
  });
  return markdownTable(head, rows);
}

/** The median, with the range of the runs if they differ. */
function renderCell(figures: readonly number[] | undefined): string {
  if (figures === undefined) return "";
  const [middle, lowest, highest] = [median(figures), Math.min(...figures), Math.max(...figures)].map((figure) =>
    withUnit(figure, "").trim(),
  );
  return lowest === highest ? middle! : `${middle} (${lowest} to ${highest})`;
}
