import { describe, expect, test } from "vitest";
import { encodeMessage } from "../../src/wire/codecs.ts";
import { countOf, SerfCluster, type SimulatedNode, statusOf, told } from "../support/fakes/serf-cluster.ts";

const newAddress = "10.0.0.99";

function createWorld(seed: number, size: number) {
  const cluster = new SerfCluster(seed);
  const [old, ...others] = cluster.startJoined(size) as [SimulatedNode, ...SimulatedNode[]];
  const { network } = cluster;
  network.run(20_000);
  const startSuccessor = (contact = others[0] ?? old) => {
    const node = cluster.start(old.name, {}, newAddress);
    node.serf.join([contact.host.address], false, () => undefined);
    return node;
  };
  const unplug = () => network.partition([old.host], [...others.map(({ host }) => host), { address: newAddress }]);
  /** All list the node at its address within the time, and that lasts. */
  const expectListed = (node: SimulatedNode, limitMs: number) => {
    const lists = (other: SimulatedNode) =>
      other.serf.member(node.name)?.address === node.host.address && countOf(other, "alive") === size;
    const isListed = () => [node, ...others].every(lists);
    cluster.expectSoon(isListed, "all list the node", limitMs);
    expect(network.runUntil(() => !isListed() || node.serf.state !== "alive", 40_000)).toBe(false);
    expect(node.serf.stats()).not.toHaveProperty("name_held_by");
  };
  return { cluster, network, old, others, startSuccessor, unplug, expectListed };
}

describe.each([
  [1, 2],
  [2, 3],
  [3, 8],
])("seed %i, %i members", (seed, size) => {
  test.each([0, 4_000, 20_000])(
    "a node that restarts at a new address after %i ms is listed as alive within 15 s",
    (ms) => {
      const { network, startSuccessor, unplug, expectListed } = createWorld(seed, size);
      unplug();
      network.run(ms);
      expectListed(startSuccessor(), 15_000);
    },
  );

  test.each(["leaves", "is killed"])(
    "a new process gets its node name once the old process %s, 10 s after the new one started",
    (end) => {
      const { network, old, startSuccessor, expectListed } = createWorld(seed, size);
      const next = startSuccessor(seed === 2 ? old : undefined);
      network.run(10_000);
      expect(next.serf.stats()["name_held_by"]).toBe("10.0.0.1:7946");
      if (end === "leaves") old.serf.leave(() => old.serf.shutdown());
      else network.crash(old.host);
      expectListed(next, 5_000);
    },
  );

  test("a new process that crashes a second after it took over its name is listed as failed", () => {
    const { cluster, network, old, others, startSuccessor } = createWorld(seed, size);
    network.crash(old.host);
    const next = startSuccessor();
    cluster.expectSoon(() => others.every(({ serf }) => serf.member(old.name)?.address === newAddress), "a takeover");
    expect(told(others[0]!)).toContain(`member-leave ${old.name}`);
    network.run(1_000);
    network.crash(next.host);
    network.run(60_000);
    expect(others.map((other) => statusOf(other, old.name))).toEqual(others.map(() => "failed"));
  });

  test("a second node with a member's name does not remove that member when it leaves", () => {
    const { network, old, others, startSuccessor, expectListed } = createWorld(seed, size);
    const twin = startSuccessor();
    network.run(3_000);
    twin.serf.leave(() => twin.serf.shutdown());
    expectListed(old, 0);
    expect(twin.serf.state).toBe("shutdown");
    expect(told(others[0]!)).not.toContain(`member-leave ${old.name}`);
  });

  test.each([0, 5_000, 25_000, 200_000])(
    "a node that changes its address after %i ms without a network is alive within 15 s",
    (ms) => {
      const { cluster, network, old, others, expectListed } = createWorld(seed, size);
      cluster.settle((done) => old.serf.leave(done));
      old.serf.shutdown();
      // A simulated host has one address, so the node begins with one that leads nowhere.
      const node = cluster.start(
        old.name,
        { memberlist: { advertise: { address: "10.0.0.98", port: 7946 } } },
        newAddress,
      );
      cluster.join(node, others[0]!);
      network.run(100);
      network.partition(
        [node.host],
        others.map(({ host }) => host),
      );
      network.run(ms);
      network.heal();
      node.serf.move(node.host.transport.bound);
      expectListed(node, 15_000);
    },
  );
});

test.each(["a member", "a member and its own name"])(
  "a new process that hears of %s by gossip before its first push/pull still gets its name",
  (heard) => {
    const { cluster, network, old, others, unplug, expectListed } = createWorld(1, 5);
    unplug();
    const node = cluster.start(old.name, {}, newAddress);
    for (const { serf } of heard === "a member" ? [others[1]!] : [others[1]!, old]) {
      const self = serf.memberlist.localMember;
      const alive = encodeMessage({ ...self, kind: "alive", node: self.name });
      others[1]!.host.transport.sendPacket(node.host, alive);
    }
    network.run(10);
    expect(countOf(node, "alive")).toBe(2);
    node.serf.join([others[0]!.host.address], false, () => undefined);
    expectListed(node, 15_000);
  },
);

test("a moved node announces a Lamport time above that of a leave that HashiCorp Serf could infer", () => {
  const { cluster, network, others } = createWorld(1, 3);
  const node = cluster.start("mover", { memberlist: { advertise: { address: "10.0.0.98", port: 7946 } } }, newAddress);
  cluster.join(node, others[0]!);
  network.run(100);
  const timeOf = () => others[0]!.serf.membership.statusTimes().get("mover")!;
  const leaveTime = timeOf() + 1;
  node.serf.move(node.host.transport.bound);
  network.run(10_000);
  expect(timeOf()).toBeGreaterThan(leaveTime);
});

test("a new process can replace the only member of a cluster under the same name", () => {
  const { network, old, startSuccessor, expectListed } = createWorld(1, 1);
  const next = startSuccessor();
  network.run(5_000);
  old.serf.leave(() => old.serf.shutdown());
  expectListed(next, 0);
});
