// `npm run experiment -- bootstrap [NODES …] [--json FILE]`: all nodes start within one second, and know only the first.
// It measures the virtual time until all member lists are complete, with memberlist alone and LAN settings. The default
// sizes are 100, 500 and 2,000, which takes about ten minutes on one core. `--json` keeps results for the next run.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import type { MemberlistOptions } from "../../src/memberlist/options.ts";
import { Cluster } from "../../test/simulation/cluster.ts";
import { markdownTable } from "../support/table.ts";

type Dissemination = MemberlistOptions["dissemination"];

interface Figures {
  readonly nodes: number;
  readonly dissemination: Dissemination;
  /** Undefined if five minutes were not enough. */
  readonly completeMs: number | undefined;
  readonly cpuSeconds: number;
  readonly packets: number;
  readonly residentBytes: number;
}

/** Until when all have started. */
const startMs = 1_000;
const limitMs = 300_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { json: { type: "string" } },
});
const results: Figures[] =
  values.json !== undefined && existsSync(values.json) ? JSON.parse(readFileSync(values.json, "utf8")) : [];
for (const nodes of positionals.length > 0 ? positionals.map(Number) : [100, 500, 2_000]) {
  for (const dissemination of ["timer", "eager"] as const) {
    if (results.some((one) => one.nodes === nodes && one.dissemination === dissemination)) continue;
    results.push(run(nodes, dissemination));
    results.sort((a, b) => a.nodes - b.nodes);
    if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(results, null, 1)}\n`);
  }
}
console.log(render());

function run(nodes: number, dissemination: Dissemination): Figures {
  const began = process.cpuUsage();
  const cluster = Cluster.large(1, { dissemination });
  for (let started = 0; started < nodes; started++) {
    cluster.addJoining();
    cluster.network.run(startMs / nodes);
  }
  const isComplete = cluster.complete(limitMs) !== undefined;
  const { user, system } = process.cpuUsage(began);
  const { nowMs, traffic } = cluster.network;
  return {
    nodes,
    dissemination,
    completeMs: isComplete ? nowMs : undefined,
    cpuSeconds: (user + system) / 1e6,
    packets: traffic.packets,
    residentBytes: process.memoryUsage().rss,
  };
}

function render(): string {
  const head = [
    "nodes",
    "dissemination",
    "seconds until all member lists are complete",
    "packets per node",
    "CPU s",
    "resident MB",
  ];
  const rows = results.map(({ nodes, dissemination, completeMs, cpuSeconds, packets, residentBytes }) => [
    nodes.toLocaleString("en-US"),
    dissemination,
    completeMs === undefined ? `more than ${limitMs / 1_000}` : (completeMs / 1_000).toFixed(1),
    String(Math.round(packets / nodes)),
    cpuSeconds.toFixed(0),
    (residentBytes / 1e6).toFixed(0),
  ]);
  return markdownTable(head, rows);
}
