/** Large clusters in which several members answer late. */

import { expect, test, vi } from "vitest";
import { SerfCluster, statusOf, told } from "../support/fakes/serf-cluster.ts";

function startCrowd(size: number, lateCount: number) {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(size, { coalescePeriodMs: 0 });
  cluster.network.setLink(
    undefined,
    nodes.slice(1, 1 + lateCount).map(({ host }) => host),
    { latency: 700 },
  );
  cluster.network.run(60_000);
  const [observer, victim] = [nodes[0]!, nodes.at(-1)!];
  const hasFailed = () => statusOf(observer, victim.serf.localMember.name) === "failed";
  return { cluster, network: cluster.network, nodes, observer, victim, hasFailed };
}

test.each([
  ["stays in a crowd with many late members", 40, 10, false],
  ["fails in a crowd with one late member", 40, 1, true],
  ["fails in a small cluster with many late members", 20, 5, true],
])("a member that is silent for 30 seconds %s", (_, size, lateCount, fails) => {
  const { cluster, hasFailed, network, victim } = startCrowd(size, lateCount);
  victim.host.pause();
  network.run(30_000);
  expect(hasFailed()).toBe(fails);
  cluster.expectSoon(hasFailed, "it fails in the end", 30_000);
});

test("an overloaded crowd knows of a killed process within two seconds, and of an event at once", () => {
  const { hasFailed, network, nodes, observer, victim } = startCrowd(40, 10);
  nodes[20]!.serf.userEvent("deploy", new Uint8Array(0), false);
  network.run(5);
  expect(told(observer)).toContain("user deploy");
  victim.host.crash();
  network.run(2_000);
  expect(hasFailed()).toBe(true);
});

test("a node logs the beginning and the end of an overload once, and has a gauge for it", () => {
  const { network, nodes, observer } = startCrowd(40, 10);
  const { logger, metrics } = observer.host;
  const lines = () => logger.lines.filter(({ message }) => message.includes("overload")).map(({ level }) => level);
  expect([lines(), metrics.gauges.get("memberlist.overload")]).toEqual([["WARN"], 1]);
  network.setLink(
    undefined,
    nodes.map(({ host }) => host),
    { latency: 1 },
  );
  network.run(70_000);
  expect([lines(), metrics.gauges.get("memberlist.overload")]).toEqual([["WARN", "INFO"], 0]);
});

test("a member of an overloaded crowd sends less than half the packets while others change", () => {
  const [calm, overloaded] = [0, 10].map((lateCount) => {
    const { network, nodes, observer } = startCrowd(40, lateCount);
    const before = observer.host.transport.counts.packets;
    for (const { serf } of nodes.slice(11)) {
      serf.setTags({ changed: "yes" }, () => {});
      network.run(500);
    }
    return observer.host.transport.counts.packets - before;
  });
  expect(overloaded).toBeLessThan(calm! / 2);
});

test("a node whose join is slow joins only one of the members that probe it meanwhile", () => {
  const cluster = new SerfCluster(1);
  const [seed, node] = [cluster.start("seed"), cluster.start("new")];
  const { address, port } = seed.serf.localMember;
  seed.host.pause();
  node.serf.join([`${address}:${port}`], false, () => {});
  const join = vi.spyOn(node.serf.memberlist, "join");
  for (let second = 0; second < 5; second++) {
    node.serf.joining.handlePing({ name: "seed", address, port }, true);
    cluster.network.run(1_000);
  }
  expect(join).toHaveBeenCalledTimes(1);
});
