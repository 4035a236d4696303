/** Machines with programs under their agents. `npm run experiment -- machines` has more layouts and seeds. */

import { expect, test, vi } from "vitest";
import { MachineCluster } from "./machine-cluster.ts";
import { disturbances, falseFailuresAfter } from "./machine-faults.ts";

test.each([[[0, 50]], [[0, 0, 50]], [[0, 1, 8]], [[0, 2, 30]], [[0, 50, 0]], [[0, 50, 50]]])(
  "with %j programs, the last machine is out of its pools within 15 s of a power loss",
  (layout) => {
    const cluster = new MachineCluster(layout, 1);
    expect(cluster.timePowerLoss()).toBeLessThan(15_000);
    expect([...cluster.falseFailures]).toEqual([]);
  },
);

test("a machine that is slow but accepts connections keeps most of its programs", () => {
  const cluster = new MachineCluster([0, 2, 20], 1);
  expect(falseFailuresAfter(cluster, disturbances["a machine pauses for 10 s"])).toBeLessThan(10);
});

test("a power loss is found as fast beside members that know nothing of machines", () => {
  const cluster = new MachineCluster([0, 0, 10, 30], 1, (machine) => machine > 0);
  expect(cluster.timePowerLoss()).toBeLessThan(15_000);
});

test("an agent probes another agent in every turn, however many programs there are", () => {
  const { network, reader, victim } = new MachineCluster([30, 0], 2);
  const completed = vi.spyOn(reader.serf.memberlist["deps"].delegates.ping!, "pingCompleted");
  network.run(5_000);
  expect(completed.mock.calls.filter(([{ address }]) => address === victim[0]!.host.address)).toHaveLength(5);
});

test.each(["crash", "pause"] as const)(
  "after a %s of their agent, programs stay in their pools until the power fails",
  (fault) => {
    const cluster = new MachineCluster([0, 2, 20], 1);
    const { host, serf } = cluster.victim[0]!;
    host[fault]();
    cluster.network.run(20_000);
    expect(cluster.reader.serf.member(serf.options.nodeName)?.status).toBe("failed");
    expect([cluster.pooled, cluster.falseFailures.size]).toEqual([21, fault === "pause" ? 1 : 0]);
    expect(cluster.timePowerLoss()).toBeLessThan(15_000);
  },
);

test.each([
  "30% loss",
  "a machine pauses for 5 s",
  "an agent pauses for 10 s",
  "the balancer stalls for 10 s",
] as const)("%s: no more running members fail than with plain SWIM", (name) => {
  const count = (isPlain: boolean) =>
    falseFailuresAfter(new MachineCluster([0, 2, 12], 1, () => isPlain), disturbances[name]);
  expect(count(false)).toBeLessThanOrEqual(count(true));
});
