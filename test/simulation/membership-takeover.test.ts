import { describe, expect, it } from "vitest";
import type { Delegates } from "../../src/memberlist/delegates.ts";
import type { MemberlistOptions } from "../../src/memberlist/options.ts";
import { Cluster, linesWith } from "./cluster.ts";

/** A cluster of five in which "n5" was at 10.0.0.5, and after what `before` does a newcomer of that name at 10.0.0.55 that joins. */
function restartElsewhere(
  nameTakeover: boolean,
  before: (cluster: Cluster) => void,
  delegates: Delegates = {},
  memberlist: Partial<MemberlistOptions> = {},
) {
  const cluster = new Cluster({ memberlist: { nameTakeover, ...memberlist } });
  cluster.grow(5);
  cluster.run(5_000);
  before(cluster);
  const newcomer = cluster.add({ nodeName: "n5" }, delegates, "10.0.0.55");
  newcomer.memberlist.join(["10.0.0.1"], () => {});
  const startMs = cluster.network.nowMs;
  const hasName = (): boolean =>
    [0, 1, 2, 3].every((index) => {
      const member = cluster.nodes[index]!.memberlist.member("n5");
      return member?.address === "10.0.0.55" && member.state === "alive";
    });
  return { cluster, newcomer, hasName, sinceMs: () => cluster.network.nowMs - startMs };
}

describe("a restart at a new address while the old instance is listed as alive", () => {
  it("a node at a new address takes over its name within 3 s if the old host refuses connections", () => {
    const { cluster, hasName, newcomer, sinceMs } = restartElsewhere(true, ({ network, nodes }) => {
      network.crash(nodes[4]!.host);
    });
    expect(cluster.runUntil(hasName, 10_000)).toBe(true);
    expect(sinceMs()).toBeLessThan(3_000);
    const line = "memberlist: Taking over the name n5 from 10.0.0.5:7946, where no process listens";
    expect(linesWith(newcomer, line)).toHaveLength(1);
    cluster.run(60_000);
    expect(hasName()).toBe(true);
    expect(newcomer.memberlist.healthScore).toBe(0);
  });

  it("without name takeover, a node at a new address waits until its old instance is forgotten", () => {
    const { cluster, hasName } = restartElsewhere(false, ({ network, nodes }) => network.crash(nodes[4]!.host));
    expect(cluster.runUntil(hasName, 20_000)).toBe(false);
    expect(cluster.runUntil(hasName, 120_000)).toBe(true);
  });

  it("a new node does not take over the name of a member that answers, and reports the conflict", () => {
    const conflicts: string[] = [];
    const conflict = { nameConflict: (_: unknown, other: { address: string }) => conflicts.push(other.address) };
    const { cluster, newcomer } = restartElsewhere(true, () => {}, { conflict });
    cluster.run(20_000);
    expect(linesWith(newcomer, "Taking over")).toEqual([]);
    expect(conflicts[0]).toBe("10.0.0.5");
    expect(cluster.nodes[0]!.memberlist.member("n5")).toMatchObject({ address: "10.0.0.5", state: "alive" });
  });

  it("a new node does not take over the name of a member that only it cannot reach", () => {
    const conflicts: string[] = [];
    const conflict = { nameConflict: (_: unknown, other: { address: string }) => conflicts.push(other.address) };
    const { cluster, newcomer } = restartElsewhere(
      true,
      ({ network, nodes }) => network.partition([nodes[4]!.host], [{ address: "10.0.0.55" }]),
      { conflict },
    );
    cluster.run(20_000);
    expect(linesWith(newcomer, "Taking over")).toEqual([]);
    expect(conflicts[0]).toBe("10.0.0.5");
    expect(cluster.nodes[0]!.memberlist.member("n5")).toMatchObject({ address: "10.0.0.5", state: "alive" });
  });
});

/** n5 is gone, or behind a partition, and a newcomer comes once the others hold it for that. */
function restartLate(
  state: "suspect" | "dead",
  how: "crash" | "partition",
  memberlist: Partial<MemberlistOptions> = {},
) {
  const before = (cluster: Cluster): void => {
    const { network, nodes } = cluster;
    const [old, ...others] = nodes.toReversed().map(({ host }) => host);
    if (how === "crash") network.crash(old!);
    else network.partition([old!], [...others, { address: "10.0.0.55" }]);
    expect(cluster.runUntil(() => others.every((_, index) => cluster.seen(index, "n5") === state), 60_000)).toBe(true);
  };
  return restartElsewhere(memberlist.nameTakeover ?? true, before, {}, memberlist);
}

describe("a restart at a new address after the old instance has failed", () => {
  it.each([{ fastFailure: true }, { fastFailure: false }])(
    "a failed node that restarts at a new address gets its name back within 3 s, with %j",
    (options) => {
      const { cluster, hasName, newcomer, sinceMs } = restartLate("dead", "crash", options);
      expect(cluster.runUntil(hasName, 10_000)).toBe(true);
      expect(sinceMs()).toBeLessThan(3_000);
      const line = "memberlist: Updating address for left or failed node n5 from 10.0.0.5:7946 to 10.0.0.55:7946";
      expect(linesWith(cluster.nodes[0]!, line)).toHaveLength(1);
      cluster.run(60_000);
      expect(hasName()).toBe(true);
      expect(newcomer.memberlist.member("n5")).toMatchObject({ address: "10.0.0.55", state: "alive" });
    },
  );

  it("a failed node at a new address gets its name back within 3 s if its old host does not answer", () => {
    const { cluster, hasName } = restartLate("dead", "partition");
    expect(cluster.runUntil(hasName, 3_000)).toBe(true);
  });

  it("without name takeover, a failed node at a new address waits until its old entry is forgotten", () => {
    const { cluster, hasName } = restartLate("dead", "crash", { nameTakeover: false });
    expect(cluster.runUntil(hasName, 20_000)).toBe(false);
    expect(cluster.runUntil(hasName, 120_000)).toBe(true);
  });

  it("a suspected node that restarts at a new address gets its name back within 3 s", () => {
    const { cluster, hasName, newcomer, sinceMs } = restartLate("suspect", "crash");
    expect(cluster.runUntil(hasName, 10_000)).toBe(true);
    expect(sinceMs()).toBeLessThan(3_000);
    expect(linesWith(newcomer, "Taking over the name n5 from 10.0.0.5:7946")).toHaveLength(1);
    cluster.run(60_000);
    expect(hasName()).toBe(true);
  });
});

describe("the name of a dead member", () => {
  it("a dead member's name stays taken while its host accepts connections but answers no ping", () => {
    const { cluster, hasName } = restartElsewhere(true, (given) => {
      const { nodes } = given;
      nodes[4]!.host.pause();
      expect(given.runUntil(() => [0, 1, 2, 3].every((index) => given.seen(index, "n5") === "dead"), 60_000)).toBe(
        true,
      );
    });
    expect(cluster.runUntil(hasName, 20_000)).toBe(false);
  });
});
