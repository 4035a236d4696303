// `npm run experiment -- timing`: the gain and the price of the timing settings in docs/guides/SIMULATE.md, for five members.

import type { MemberlistOptions } from "../../src/memberlist/options.ts";
import { SerfCluster, statusOf, told } from "../../test/support/fakes/serf-cluster.ts";

const settings: Record<string, Partial<MemberlistOptions>> = {
  default: {},
  fast: { probeIntervalMs: 300, probeTimeoutMs: 150 },
  tolerant: { probeIntervalMs: 3_000 },
};
const size = 5;
const seeds = Array.from({ length: 20 }, (_, index) => index + 1);

function start(seed: number, memberlist: Partial<MemberlistOptions>) {
  const cluster = new SerfCluster(seed);
  const { network } = cluster;
  const nodes = cluster.startJoined(size, { memberlist });
  const others = nodes.slice(1);
  network.run(10_000);
  return {
    network,
    cutOff: () =>
      network.partition(
        [nodes[0]!.host],
        others.map(({ host }) => host),
      ),
    isDetected: () => others.every((node) => statusOf(node, "node-1") === "failed"),
    hadFailure: () => nodes.flatMap(told).some((line) => line.startsWith("member-failed")),
  };
}

type Trial = ReturnType<typeof start>;

function detectionMs({ network, cutOff, isDetected }: Trial): number {
  const beganMs = network.nowMs;
  cutOff();
  return network.runUntil(isDetected, 120_000) ? network.nowMs - beganMs : Number.POSITIVE_INFINITY;
}

function packetsPerSecond({ network }: Trial): number {
  const before = network.traffic.packets;
  network.run(30_000);
  return (network.traffic.packets - before) / 30 / size;
}

function failsInOutage({ network, cutOff, hadFailure }: Trial, outageMs: number): boolean {
  cutOff();
  network.run(outageMs);
  network.heal();
  network.run(30_000);
  return hadFailure();
}

function failsWithLoss({ network, hadFailure }: Trial): boolean {
  network.setConditions({ loss: 0.3, streamLoss: 0.3 });
  network.run(60_000);
  return hadFailure();
}

const rows = Object.entries(settings).map(([name, setting]) => {
  const count = (fails: (trial: Trial) => boolean) =>
    `${seeds.filter((seed) => fails(start(seed, setting))).length} of ${seeds.length}`;
  const times = seeds.map((seed) => detectionMs(start(seed, setting))).sort((a, b) => a - b);
  return {
    name,
    "power loss, median s": (times[seeds.length / 2]! / 1000).toFixed(1),
    "packets/s": packetsPerSecond(start(1, setting)).toFixed(1),
    "false: 3 s outage": count((trial) => failsInOutage(trial, 3_000)),
    "8 s outage": count((trial) => failsInOutage(trial, 8_000)),
    "30 % loss for 1 min": count(failsWithLoss),
  };
});
console.table(rows);
