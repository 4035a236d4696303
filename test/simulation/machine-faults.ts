import type { SimulatedHost } from "../../src/simulator/index.ts";
import type { MachineCluster } from "./machine-cluster.ts";

type Disturbance = (cluster: MachineCluster) => void;

/** Faults that end no process. */
export const disturbances = {
  "10% loss": lose(0.1),
  "30% loss": lose(0.3),
  "a machine pauses for 5 s": hold("pause", 5_000, ({ victim }) => victim),
  "a machine pauses for 10 s": hold("pause", 10_000, ({ victim }) => victim),
  "an agent pauses for 10 s": hold("pause", 10_000, ({ victim }) => victim.slice(0, 1)),
  "programs pause for 10 s": hold("pause", 10_000, ({ victim }) => victim.slice(1, 6)),
  "the balancer stalls for 10 s": hold("stall", 10_000, ({ reader }) => [reader]),
} satisfies Record<string, Disturbance>;

export function falseFailuresAfter(cluster: MachineCluster, disturb: Disturbance): number {
  disturb(cluster);
  cluster.network.run(10_000);
  return cluster.falseFailures.size;
}

function lose(fraction: number): Disturbance {
  return ({ network }) => {
    network.setLoss(fraction);
    network.run(30_000);
    network.setLoss(0);
  };
}

function hold(
  how: "pause" | "stall",
  ms: number,
  choose: (cluster: MachineCluster) => readonly { host: SimulatedHost }[],
): Disturbance {
  return (cluster) => {
    for (const { host } of choose(cluster)) host[how]();
    cluster.network.run(ms);
    for (const { host } of choose(cluster)) host.resume();
  };
}
