/** Machines that advertise one address are told so, and nobody else is. */

import { describe, expect, test } from "vitest";
import { Cluster, type ClusterNode, linesWith } from "./cluster.ts";

const nat = { address: "10.0.2.15", port: 7946 };
const advice = "Set -advertise on both machines to an address that other members can reach";

function warnings(node: ClusterNode): readonly string[] {
  return linesWith(node, advice);
}

describe("two machines that advertise one address", () => {
  test("two machines that advertise the same address both log a warning when one joins the other", () => {
    const cluster = new Cluster();
    const [a, b] = [cluster.add({ advertise: nat }), cluster.add({ advertise: nat })];
    b.memberlist.join(["10.0.0.1"], () => {});
    cluster.run(5_000);
    expect(warnings(a)).toEqual([`memberlist: n2 advertises this node's own address, 10.0.2.15:7946. ${advice}`]);
    expect(warnings(b)).toEqual([`memberlist: n1 advertises this node's own address, 10.0.2.15:7946. ${advice}`]);
  });

  test("a shared advertise address is logged by a third node, and by a machine that learns of it there", () => {
    // It depends on when their push/pulls take place whether the third one sees both alive at the same time.
    const cluster = new Cluster({ seed: 17 });
    const seed = cluster.add();
    const early = cluster.add({ advertise: nat });
    const late = cluster.add({ advertise: nat });
    for (const { memberlist } of [early, late]) memberlist.join(["10.0.0.1"], () => {});
    cluster.run(180_000);
    expect(warnings(seed)[0]).toBe(`memberlist: n2 and n3 advertise the same address, 10.0.2.15:7946. ${advice}`);
    expect(warnings(late)[0]).toBe(`memberlist: n2 advertises this node's own address, 10.0.2.15:7946. ${advice}`);
    // Once a minute at most.
    expect(warnings(late).length).toBeLessThanOrEqual(3);
  });

  test("two machines with the same name and the same advertised address cannot join each other", () => {
    const cluster = new Cluster();
    for (let count = 0; count < 2; count += 1) cluster.add({ nodeName: "vagrant", advertise: nat });
    const reasons: string[] = [];
    cluster.nodes[1]!.memberlist.join(["10.0.0.1"], ({ joined, failures }) => {
      reasons.push(`${joined} ${failures[0]?.reason}`);
    });
    cluster.run(5_000);
    expect(reasons).toEqual([
      expect.stringMatching(/^0 Failed to join 10\.0\.0\.1: it has the same name and advertises the same address/),
    ]);
  });
});

describe("no false warnings", () => {
  test.each([0, 2_000, 20_000])(
    "a node that restarts under another name after %i ms causes no warning about a shared address",
    (pauseMs) => {
      const cluster = new Cluster();
      cluster.grow(4);
      cluster.network.crash(cluster.nodes[3]!.host);
      cluster.run(pauseMs);
      const renamed = cluster.add({ nodeName: "renamed" }, {}, "10.0.0.4");
      renamed.memberlist.join(["10.0.0.1"], () => {});
      cluster.run(120_000);
      expect(cluster.seen(0, "renamed")).toBe("alive");
      expect(cluster.nodes.flatMap(warnings)).toEqual([]);
    },
  );

  test("nodes that share an address but use different ports cause no warning about a shared address", () => {
    const cluster = new Cluster();
    const [a, b] = [7001, 7002].map((port) => cluster.add({ advertise: { ...nat, port } })) as [
      ClusterNode,
      ClusterNode,
    ];
    b.memberlist.join(["10.0.0.1"], () => {});
    cluster.run(60_000);
    expect([...warnings(a), ...warnings(b)]).toEqual([]);
  });
});
