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

test("a machine that was cut off returns to its pools with its programs", () => {
  const cluster = new MachineCluster([0, 20], 1);
  const { network, reader, victim } = cluster;
  network.partition(
    [reader.host],
    victim.map(({ host }) => host),
  );
  network.run(15_000);
  expect([cluster.pooled, cluster.aliveForPools]).toEqual([0, 0]);
  network.heal();
  network.run(60_000);
  expect([cluster.pooled, cluster.aliveForPools]).toEqual([21, 21]);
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

function failuresOf(layout: readonly number[], name: keyof typeof disturbances, isPlain: boolean) {
  return falseFailuresAfter(new MachineCluster(layout, 1, () => isPlain), disturbances[name]);
}

test.each(["30% loss", "a machine pauses for 5 s", "an agent pauses for 10 s"] as const)(
  "%s: no more running members fail than with plain SWIM",
  (name) => {
    const plain = failuresOf([0, 2, 12], name, true);
    const { agents, programs } = failuresOf([0, 2, 12], name, false);
    expect(agents + programs).toBeLessThanOrEqual(plain.agents + plain.programs);
  },
);

test.each(["a machine pauses for 10 s", "the balancer stalls for 10 s", "the balancer is cut off for 10 s"] as const)(
  "%s: no more programs fail than with plain SWIM, and no more agents than without programs",
  (name) => {
    const { agents, programs } = failuresOf([0, 2, 20], name, false);
    expect(programs).toBeLessThanOrEqual(failuresOf([0, 2, 20], name, true).programs);
    expect(agents).toBeLessThanOrEqual(failuresOf([0, 0, 0], name, true).agents);
  },
);

test("the channels to the programs of a machine without power end when they leave the pools", () => {
  const cluster = new MachineCluster([0, 30], 1);
  const silent = { received: () => undefined, closed: () => undefined };
  const closed = vi.fn();
  for (const { serf } of cluster.victim) {
    serf.memberlist.channels.serve("wait", { channelsMax: 1, accept: () => silent });
    cluster.reader.serf.memberlist.channels.open(serf.localMember, "wait", { ...silent, closed });
  }
  cluster.network.run(1_000);
  expect(closed).not.toHaveBeenCalled();
  cluster.timePowerLoss();
  cluster.network.run(1);
  expect(closed.mock.calls.map(([{ kind }]) => kind)).toEqual(Array(31).fill("lost"));
});
