/** Compares the detection of failures by machine with plain SWIM, in virtual time. The argument is the number of seeds. */

import { MachineCluster } from "../../test/simulation/machine-cluster.ts";
import { disturbances, falseFailuresAfter } from "../../test/simulation/machine-faults.ts";

const seeds = Array.from({ length: Number(process.argv[2] ?? 3) }, (_, index) => index + 1);
const layouts = [
  [0, 50],
  [0, 0, 50],
  [0, 1, 8],
  [0, 2, 30],
  [0, 50, 0],
  [0, 50, 50],
  [0, 0, 0, 0, 50],
  [50, 50, 50, 1],
];

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b);

function measure<T>(layout: readonly number[], read: (cluster: MachineCluster) => T): T[][] {
  return [true, false].map((isPlain) => seeds.map((seed) => read(new MachineCluster(layout, seed, () => isPlain))));
}

console.log("Longest time in the pool after the last machine loses power, in seconds: plain, by machine");
for (const layout of layouts) {
  const times = measure(layout, (cluster) => cluster.timePowerLoss());
  console.log(`programs ${layout}:`, ...times.map((ms) => (Math.max(...ms) / 1_000).toFixed(1)));
}

console.log("Running agents + programs that were marked as failed: plain, by machine");
for (const layout of [
  [0, 30],
  [0, 2, 30],
  [0, 15, 15],
])
  for (const [name, disturb] of Object.entries(disturbances)) {
    const counts = measure(layout, (cluster) => falseFailuresAfter(cluster, disturb));
    console.log(
      `programs ${layout}, ${name}:`,
      ...counts.map((all) => `${sum(all.map(({ agents }) => agents))}+${sum(all.map(({ programs }) => programs))}`),
    );
  }
