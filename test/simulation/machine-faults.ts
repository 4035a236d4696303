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
  "the balancer is cut off for 10 s": cutOff(({ reader }) => reader),
  "a machine is cut off for 10 s": cutOff(({ victim }) => victim[0]!),
} satisfies Record<string, Disturbance>;

export function falseFailuresAfter(cluster: MachineCluster, disturb: Disturbance) {
  disturb(cluster);
  cluster.network.run(10_000);
  const { falseFailures, machines } = cluster;
  const agents = machines.filter(([agent]) => falseFailures.has(agent!.serf.options.nodeName)).length;
  return { agents, programs: falseFailures.size - agents };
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

function cutOff(choose: (cluster: MachineCluster) => { host: SimulatedHost }): Disturbance {
  return (cluster) => {
    const { address } = choose(cluster).host;
    const hosts = cluster.machines.flat().map(({ host }) => host);
    cluster.network.partition(
      hosts.filter((host) => host.address === address),
      hosts.filter((host) => host.address !== address),
    );
    cluster.network.run(10_000);
    cluster.network.heal();
  };
}
