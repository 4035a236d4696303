/** A cluster in which many members have failed for good, as on a day with an autoscaler. */

import { expect, test } from "vitest";
import { countOf, SerfCluster, statusOf } from "../support/fakes/serf-cluster.ts";

const goneCount = 100;
const intervalMs = 30_000;
const snapshotPath = "/snapshot";

/** The last of five members keeps a snapshot. */
function afterScaling(seed: number) {
  const cluster = new SerfCluster(seed);
  const others = cluster.startJoined(4);
  const last = cluster.start("last", { snapshotPath });
  cluster.join(last, others[0]!);
  for (let count = 0; count < goneCount; count += 10) {
    const machines = Array.from({ length: 10 }, (_, index) => cluster.start(`vm-${count + index}`));
    for (const machine of machines) cluster.join(machine, last);
    cluster.network.run(2_000);
    for (const { host } of machines) host.losePower();
    cluster.expectSoon(() => [last, ...others].every((one) => countOf(one, "alive") === 5), "the ten have failed");
  }
  cluster.network.run(60_000);
  expect(countOf(last, "failed")).toBe(goneCount);
  return { cluster, others, last };
}

test.each([1, 2, 3])("a partition of three minutes heals within three reconnect intervals (seed %i)", (seed) => {
  const { cluster, others, last } = afterScaling(seed);
  cluster.network.partition(
    others.map(({ host }) => host),
    [last.host],
  );
  cluster.network.run(180_000);
  expect(statusOf(others[0]!, "last")).toBe("failed");
  cluster.network.heal();
  cluster.expectSoon(() => others.every((one) => statusOf(one, "last") === "alive"), "it is back", 3 * intervalMs);
});

test.each([1, 2, 3])("a member that restarts in a partition is soon ready, and finds the others (seed %i)", (seed) => {
  const { cluster, others, last } = afterScaling(seed);
  const cut = (node: typeof last) =>
    cluster.network.partition(
      others.map(({ host }) => host),
      [node.host],
    );
  cut(last);
  cluster.expectSoon(() => countOf(last, "alive") === 1 && statusOf(others[0]!, "last") === "failed", "it is cut off");
  // Only the restarted member can find the others.
  others[0]!.serf.forceLeave("last", false, () => undefined);
  cluster.network.run(intervalMs);
  last.host.crash();
  const again = cluster.start("last", { snapshotPath }, last.host.address);
  cut(again);
  cluster.expectSoon(() => again.serf.joining.status.state !== "joining", "its first tries are over", 14_000);
  cluster.network.heal();
  cluster.expectSoon(() => countOf(again, "alive") === 5, "it is back", intervalMs + 5_000);
});
