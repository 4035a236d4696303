import { expect, onTestFinished, test, vi } from "vitest";
import { shopIn } from "../../../test/support/fakes/service-states.ts";
import type { PoolRoute, RouteQuestion } from "../../services/consumers/routes.ts";
import { observeServices } from "../../services/status/observed-service.ts";
import type { ClusterWatch } from "../cluster/cluster-watch.ts";
import type { ConnectionPool } from "../cluster/connection-pool.ts";
import { PoolWatch } from "./pool-watch.ts";

/** Starts a watch on `size` members without tags. The members in `balancers` run a balancer with one empty pool. */
function start(size: number, balancers: Set<string>) {
  const members = Array.from({ length: size }, (_, i) => ({ name: `m${i}`, status: "alive", tags: {} }));
  const pools = [{ name: "shop", service: "shop", members: 0, unlisted: 0 }];
  const consumers = [
    { name: "haproxy", state: "known", problem: "", isBalancer: true, routes: [] as PoolRoute[], pools },
  ];
  const routes = vi.fn(async (_: RouteQuestion, names: string[]) =>
    names.map((member) => ({ member, readers: balancers.has(member) ? consumers : [] })),
  );
  const cluster = { members, isSerfTs: true, lists: { withInstances: (one: object) => one } };
  const connections = { use: (_: AbortSignal, call: (client: object) => unknown) => call({ routes }) };
  const watch = new PoolWatch(connections as unknown as ConnectionPool, cluster as unknown as ClusterWatch);
  const survey = async (times: number) => {
    routes.mockClear();
    for (let i = 0; i < times; i++) await watch.surveyBalancers();
    return watch.lastSurvey.balancers.pools.map(({ member }) => member).sort();
  };
  return { cluster, consumers, routes, survey, watch };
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

test("the pools are unknown while the agent cannot ask the balancers", async () => {
  const { routes, survey, watch } = start(2, new Set(["m1"]));
  await survey(1);
  routes.mockRejectedValueOnce(new Error("closed")).mockRejectedValueOnce(new Error("closed"));
  await survey(1);
  expect(watch.troubles).toEqual({ empty: [], unknown: ["m1 was not reached"] });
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
  watch.surveyEarlyIfNeeded([]);
  expect(routes).not.toHaveBeenCalled();
  cluster.members[0]!.tags = { "svc.shop": "80:up" };
  cluster.members[0] = { ...cluster.members[0]!, address: "10.0.0.1" } as never;
  watch.surveyEarlyIfNeeded(observeServices(cluster.members as never));
  await vi.waitFor(() => expect(watch.troubles?.empty).toMatchObject([{ services: ["shop"] }]));
});

const route: PoolRoute = {
  pool: "shop",
  service: "shop",
  endpoint: "10.0.0.1:80",
  state: "routed",
  front: 8080,
  host: "a",
};

test("a pool that has lost its servers keeps its port and host", async () => {
  const { consumers, survey, watch } = start(2, new Set(["m1"]));
  consumers[0]!.routes = [route];
  await survey(1);
  consumers[0]!.routes = [];
  await survey(2);
  expect(watch.pools).toMatchObject([{ state: "down", ports: [8080], hosts: ["a"] }]);
});

test("the balancers are asked soon after one of several instances has stopped serving", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const { cluster, consumers, survey, watch } = start(2, new Set(["m1"]));
  cluster.members[0] = shopIn("up")[0] as never;
  consumers[0]!.routes = [route];
  await survey(1);
  const surveys = vi.spyOn(watch, "surveyBalancers");
  const looks = [
    ["up+up", 0],
    ["up+up", 2],
    ["up+up", 4],
    ["up+down", 5],
    ["up+down", 7],
  ] as const;
  const counts: number[] = [];
  for (const [instances, second] of looks) {
    now.mockReturnValue(second * 1_000);
    watch.surveyEarlyIfNeeded(observeServices(shopIn(instances)));
    await surveys.mock.results.at(-1)?.value;
    counts.push(surveys.mock.calls.length);
  }
  expect(counts).toEqual([0, 1, 1, 1, 2]);
});
