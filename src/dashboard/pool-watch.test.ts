import { expect, test, vi } from "vitest";
import { rpcErrors } from "../rpc/commands.ts";
import type { RouteQuestion } from "../services/consumers/routes.ts";
import { observeServices } from "../services/status/observed-service.ts";
import type { ClusterWatch } from "./cluster-watch.ts";
import type { ConnectionPool } from "./connection-pool.ts";
import { PoolWatch } from "./pool-watch.ts";

/** Starts a watch on `size` members without tags. The members in `balancers` run a balancer with one empty pool. */
function start(size: number, balancers: Set<string>) {
  const members = Array.from({ length: size }, (_, i) => ({ name: `m${i}`, status: "alive", tags: {} }));
  const pools = [{ name: "shop", service: "shop", members: 0, unlisted: 0 }];
  const consumers = [{ name: "haproxy", state: "known", problem: "", routes: [], pools }];
  const routes = vi.fn(async (_: RouteQuestion, names: string[]) =>
    names.map((member) => ({ member, readers: balancers.has(member) ? consumers : [] })),
  );
  const cluster = { members, connection: 1, isSerfTs: true, lists: { complete: (one: object) => one } };
  const connections = { use: (_: AbortSignal, call: (client: object) => unknown) => call({ routes }) };
  const watch = new PoolWatch(connections as unknown as ConnectionPool, cluster as unknown as ClusterWatch);
  const survey = async (times: number) => {
    routes.mockClear();
    for (let i = 0; i < times; i++) await watch.survey();
    return watch.last.found.pools.map(({ member }) => member).sort();
  };
  return { cluster, routes, survey, watch };
}

test("among 1,000 members, the dashboard finds balancers without a tag, and then asks only a few members", async () => {
  const balancers = new Set(["m999"]);
  const { routes, survey } = start(1_000, balancers);
  expect(await survey(4)).toEqual(["m999"]);
  await survey(1);
  expect(routes.mock.calls.flatMap(([, names]) => names)).toHaveLength(9);
  balancers.add("m500");
  expect(await survey(125)).toEqual(["m500", "m999"]);
});

test("an agent that lacks the command is asked once until it restarts, and the pools are unknown meanwhile", async () => {
  const { cluster, routes, survey, watch } = start(2, new Set(["m1"]));
  await survey(1);
  routes.mockRejectedValueOnce(new Error(rpcErrors.unsupportedCommand));
  await survey(3);
  expect(routes).toHaveBeenCalledOnce();
  expect(watch.troubles).toEqual({ empty: [], unknown: ["m1 was not reached"] });
  cluster.connection += 1;
  expect(await survey(1)).toEqual(["m1"]);
});

test("a survey asks a known balancer with a tag only once, so that a frozen one does not delay it twice", async () => {
  const { cluster, routes, survey } = start(2, new Set(["m1"]));
  cluster.members[1]!.tags = { "serf.balancer": ":80/shop" };
  await survey(1);
  expect(await survey(1)).toEqual(["m1"]);
  expect(routes.mock.calls.map(([, names]) => names)).toEqual([["m0"], ["m1"]]);
});

test("an empty pool is the cause of an outage only if its service had an instance, and is asked again when one is back", async () => {
  const { cluster, routes, survey, watch } = start(2, new Set(["m1"]));
  await survey(2);
  expect(watch.troubles?.empty).toMatchObject([{ name: "shop", services: [] }]);
  routes.mockClear();
  watch.followUp([]);
  expect(routes).not.toHaveBeenCalled();
  cluster.members[0]!.tags = { "svc.shop": "80:up" };
  cluster.members[0] = { ...cluster.members[0]!, address: "10.0.0.1" } as never;
  watch.followUp(observeServices(cluster.members as never));
  await vi.waitFor(() => expect(watch.troubles?.empty).toMatchObject([{ services: ["shop"] }]));
});
