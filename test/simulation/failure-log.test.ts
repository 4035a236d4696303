/** What nodes can tell an operator about the failure of a member. */

import { expect, test } from "vitest";
import type { MemberFailure } from "../../src/base/cluster/member-failure.ts";
import { Cluster, type ClusterNode } from "./cluster.ts";

function explanationsAfter(count: number, fault: (victim: ClusterNode) => void) {
  const cluster = new Cluster({ seed: 1 });
  cluster.grow(count);
  cluster.run(10_000);
  const [victim, ...others] = cluster.nodes;
  fault(victim!);
  cluster.run(90_000);
  const found: (MemberFailure | undefined)[] = [];
  for (const { memberlist } of others) memberlist.explainFailure(victim!.name, (failure) => found.push(failure));
  cluster.run(2_000);
  expect(found).toHaveLength(count - 1);
  return found;
}

test.each([2, 3, 12])(
  "in a cluster of %i, every node gives refused connections as the cause of a crashed member's failure",
  (count) => {
    for (const failure of explanationsAfter(count, ({ host }) => host.crash())) {
      expect(failure!.cause).toBe("refused");
      expect(failure!.accusers.length).toBeGreaterThanOrEqual(Math.min(2, count - 1));
      for (const { sinceMs } of failure!.accusers) expect(Math.abs(failure!.atMs - sinceMs)).toBeLessThan(30_000);
    }
  },
);

test("nodes give no-answer as the cause of a paused member's failure", () => {
  for (const failure of explanationsAfter(5, ({ host }) => host.pause())) expect(failure!.cause).toBe("no-answer");
});

test("a member that has left has no failure to explain", () => {
  expect(explanationsAfter(2, ({ memberlist }) => memberlist.leave(5_000, () => undefined))).toEqual([undefined]);
});
