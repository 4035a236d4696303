// `npm run experiment -- dissemination [--quick] [--nodes 2,10,100,1000] [--workers 2]`: how long one message takes to
// the last node of a simulated cluster, and how often each node sends it. "eager" is the default policy, and "timer" is
// HashiCorp Serf's. There is no push/pull, so a missed message stays missed. Times are virtual milliseconds, median /
// 99th percentile. It takes about ten minutes on two cores. 10,000 nodes need 8 GB and half an hour more.

import { parseArgs } from "node:util";
import { runTasks } from "../../test/support/measuring/worker-pool.ts";
import { markdownTable } from "../support/table.ts";
import type { ClusterResult, ClusterTask, Policy, RunResult } from "./dissemination-run.ts";

const { values } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    nodes: { type: "string", default: "2,10,100,1000" },
    workers: { type: "string", default: "2" },
  },
});
const sizes = values.nodes.split(",").map(Number);
const losses = [0, 0.05, 0.25];
const special: Readonly<Record<string, Partial<ClusterTask>>> = {
  "all know all, all are eager": {},
  encrypted: { encrypted: true },
  "half of the nodes wait for the timer, as HashiCorp's": { timerShare: 0.5 },
  "nine in ten wait for the timer": { timerShare: 0.9 },
  "each node lacks 5 % of the others": { unknownShare: 0.05 },
};
const specialNodes = sizes.includes(1_000) && !values.quick ? 1_000 : 100;

const plain = sizes.map((nodes): ClusterTask => ({ nodes, runs: runsOf(nodes, ["timer", "eager"]) }));
const variants = Object.values(special).map(
  (how): ClusterTask => ({ nodes: specialNodes, ...how, runs: runsOf(specialNodes, ["eager"], 0.5) }),
);
const results = new Map<string, readonly RunResult[]>();
// The largest first: they take longest.
const tasks = [...[...plain].sort((a, b) => b.nodes - a.nodes), ...variants.slice(1)];
await runTasks<ClusterTask, ClusterResult>(
  new URL("dissemination-worker.ts", import.meta.url),
  tasks,
  Number(values.workers),
  ({ task, results: found }, _given, left) => {
    results.set(keyOf(task), found);
    console.error(`${left} left: ${found.map(({ nodes, policy, p99Ms }) => `${nodes} ${policy} ${ms(p99Ms)}`)}`);
  },
);

console.log([bySize(), byKind()].join("\n\n"));

function runsOf(nodes: number, policies: readonly Policy[], share = 1): ClusterTask["runs"] {
  const events = share * (values.quick ? 0.1 : 1) * (nodes >= 10_000 ? 10 : nodes >= 1_000 ? 60 : 400);
  return policies.flatMap((policy) =>
    losses.map((loss) => ({ policy, loss, events: Math.max(5, Math.round(policy === "timer" ? events / 4 : events)) })),
  );
}

/** Tasks come back from their thread as copies. */
function keyOf({ nodes, timerShare, unknownShare, encrypted }: ClusterTask): string {
  return JSON.stringify([nodes, timerShare, unknownShare, encrypted]);
}

function bySize(): string {
  const rows = plain.flatMap((task) =>
    (["timer", "eager"] as const).map((policy) => {
      const found = results.get(keyOf(task))!.filter((result) => result.policy === policy);
      return [
        String(task.nodes),
        policy,
        ...found.map(timesOf),
        ...found.map(({ transmissions }) => transmissions.toFixed(1)),
      ];
    }),
  );
  const head = ["nodes", "policy", ...losses.map((loss) => `last node, ${percent(loss)} lost`)];
  return markdownTable([...head, ...losses.map((loss) => `sent, ${percent(loss)} lost`)], rows);
}

function byKind(): string {
  const all = variants.map((task, index) => {
    const found = results.get(keyOf(index === 0 ? plain.find(({ nodes }) => nodes === specialNodes)! : task))!;
    return found.filter(({ policy }) => policy === "eager");
  });
  const rows = Object.keys(special).map((name, index) => [
    name,
    ...all[index]!.map(timesOf),
    ...all[index]!.map(({ nodeMedianMs, nodeP99Ms }) => `${ms(nodeMedianMs)} / ${ms(nodeP99Ms)}`),
    all[index]![0]!.transmissions.toFixed(1),
  ]);
  const head = [`${specialNodes} nodes, eager`, ...losses.map((loss) => `last node, ${percent(loss)} lost`)];
  return markdownTable([...head, ...losses.map((loss) => `any node, ${percent(loss)} lost`), "sent"], rows);
}

function timesOf({ medianMs, p99Ms, missed, events }: RunResult): string {
  const times = `${ms(medianMs)} / ${ms(p99Ms)}`;
  return missed === 0 ? times : `${times} (${missed} of ${events} missed a node)`;
}

function percent(share: number): string {
  return `${100 * share} %`;
}

function ms(value: number): string {
  if (!Number.isFinite(value)) return "never";
  return value < 99 ? value.toPrecision(2) : value.toFixed(0);
}
