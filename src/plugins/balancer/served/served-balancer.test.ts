import { expect, onTestFinished, test, vi } from "vitest";
import type { PluginRoutes } from "../../../services/consumers/routes.ts";
import { type BenchMember, createPluginBench, definePlugin, type PluginBalancer, serveBalancer } from "../../index.ts";

const web = (number: number): BenchMember => ({
  name: `web-${number}`,
  address: `10.0.1.${number}`,
  services: [{ name: "shop", port: 8000 }],
});
const server = (number: number, more = {}) => ({
  ...{ service: "shop", address: `10.0.1.${number}`, port: 8000, takesRequests: true },
  ...more,
});

/** A balancer that has the servers of its last update, unless `overrides` says otherwise. */
function setUp(
  overrides: Partial<PluginBalancer> = {},
  declared: object = { balancer: true },
  closedPort = 0,
  time: "real" | "virtual" = "virtual",
) {
  const proxy = { updates: [] as string[], servers: [] as unknown, isSilent: false, listens: false };
  const balancer: PluginBalancer = {
    services: ["Shop"],
    listen: ":8080",
    update(instances) {
      proxy.updates.push(instances.map(({ node }) => node).join());
      proxy.servers = instances.map((one) => ({ ...one, takesRequests: true }));
    },
    servers: () => proxy.servers as never,
  };
  const plugin = definePlugin({
    ...{ name: "proxy", description: "", options: {}, ...declared },
    start(context) {
      context.pools.listensHere = async () => proxy.listens;
      context.setStatus("own");
      serveBalancer(context, Object.assign(balancer, overrides));
      return {};
    },
  });
  const bench = createPluginBench(plugin, {
    time,
    members: [web(1), web(2)],
    connect: (_, port) => (proxy.isSilent ? "silent" : port === closedPort ? "refused" : "accepted"),
  });
  onTestFinished(() => bench.stop());
  const ask = async (action: string, ...words: string[]) =>
    ((await bench.action(action, ...words)) as { json: PluginRoutes }).json;
  return { ask, balancer, bench, proxy };
}

test("a balancer is updated at its start, and only for changes of its instances", async () => {
  const { bench, proxy } = setUp();
  await bench.start();
  bench.setMember({ name: "web-1", tags: { zone: "a" } });
  bench.setMember({ name: "db", services: [{ name: "db", port: 5432 }] });
  await bench.advance(60_000);
  bench.setMember({ name: "web-1", status: "left" });
  await bench.settle();
  expect([proxy.updates, bench.status]).toEqual([["web-1,web-2", "web-2"], "1 server in 1 pool; own"]);
});

test("changes during an update share the next one, and a question waits for both", async () => {
  const { ask, balancer, bench, proxy } = setUp();
  await bench.start();
  const { update } = balancer;
  const ends: (() => void)[] = [];
  balancer.update = (instances) => new Promise((resolve) => ends.push(() => resolve(update(instances))));
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  for (const number of [3, 4, 5]) await turn().then(() => bench.setMember(web(number)));
  const answer = ask("routes", "10.0.1.5:8000");
  await turn();
  expect(ends).toHaveLength(1);
  for (const at of [0, 1]) await turn().then(() => ends[at]!());
  expect((await answer).routes).toMatchObject([{ endpoint: "10.0.1.5:8000", state: "routed" }]);
  expect(proxy.updates.slice(1)).toEqual(["web-1,web-2,web-3", "web-1,web-2,web-3,web-4,web-5"]);
});

test("a failed update is shown and repeated, and a drain sees the server that is still there", async () => {
  const { ask, balancer, bench, proxy } = setUp();
  await bench.start();
  const { update } = balancer;
  balancer.update = () => Promise.reject(new Error("disk full"));
  bench.setMember({ name: "web-1", tags: { "serf.maint": "work" } });
  await bench.advance(10_000);
  const problem = "the update has failed: disk full";
  expect([bench.problem, await ask("routes", "web-1")]).toMatchObject([
    problem,
    { problem, routes: [{ state: "routed" }] },
  ]);
  balancer.update = update;
  await bench.advance(4_000);
  expect([proxy.updates.at(-1), bench.problem, bench.failure]).toEqual(["web-2", undefined, undefined]);
});

test("a balancer that has lost its servers gets them back, and one that keeps others is not reloaded all the time", async () => {
  const { balancer, bench, proxy } = setUp();
  await bench.start();
  proxy.servers = [];
  await bench.advance(2_000);
  expect([proxy.updates.length, bench.problem]).toEqual([2, undefined]);
  await bench.advance(2_000);
  balancer.servers = () => [server(1), server(2, { takesRequests: false }), server(9)];
  await bench.advance(60_000);
  expect([proxy.updates.length, bench.problem]).toEqual([4, "the load balancer still has shop 10.0.1.9:8000"]);
});

test("a drain is confirmed only by a balancer that counts its requests", async () => {
  const drainedWith = async (servers: PluginBalancer["servers"]) => {
    const { ask, bench } = setUp({ servers });
    await bench.start();
    bench.setMember({ name: "web-1", tags: { "serf.maint": "work" } });
    return (await ask("routes", "10.0.1.1:8000")).routes.map(({ requests, state }) => `${state} ${requests}`);
  };
  const busy = server(1, { takesRequests: false, inFlight: 2 });
  expect(await drainedWith(() => [server(2)])).toEqual(["out undefined"]);
  expect(await drainedWith(() => [])).toEqual(["out undefined"]);
  expect(await drainedWith(() => [server(2, { inFlight: 0 })])).toEqual([]);
  expect(await drainedWith(() => [busy, busy, server(2, { inFlight: 0 })])).toEqual(["out 4"]);
});

test("a survey gets the pools, the port for clients and the missing servers, or that the balancer is stopped", async () => {
  const { ask, balancer, bench } = setUp({ servers: () => [server(1)] });
  await bench.start();
  expect(await ask("reach", "*")).toMatchObject({
    pools: [{ name: "shop", service: "shop", members: 2, unlisted: 0 }],
    routes: [
      { endpoint: "10.0.1.1:8000", state: "routed", isReachable: true, front: 8080 },
      { endpoint: "10.0.1.2:8000", state: "missing" },
    ],
  });
  balancer.servers = () => "stopped";
  expect(await ask("reach", "*")).toMatchObject({ isStopped: true, pools: [{ name: "shop" }] });
});

test.each([
  [undefined, 'must return a list, or "stopped"'],
  [[null], "[0].service must be one of shop"],
  [[server(1, { address: "localhost" })], "[0].address must be an IP address"],
  [[server(1), server(2, { port: "8000" })], "[1].port must be a number"],
  [[server(1, { takesRequests: undefined })], "takesRequests must be true or false"],
  [[server(1, { inFlight: -1 })], "inFlight must be a count"],
  [Array(70_000), "at most 65536 servers"],
])("an invalid report fails the installation, and later each question: %#", async (report, problem) => {
  await expect(setUp({ servers: () => report as never }).bench.start()).rejects.toThrow(problem);
  const { ask, bench, proxy } = setUp();
  await bench.start();
  proxy.servers = report;
  await expect(ask("routes", "web-1")).rejects.toThrow(problem);
  await bench.advance(2_000);
  expect(bench.problem).toContain(problem);
});

test.each([
  [":8080", "10.0.0.1:8080"],
  ["localhost:8080", "127.0.0.1:8080"],
])("a running balancer whose port %s is closed is a problem", async (listen, endpoint) => {
  const { bench } = setUp({ listen }, undefined, 8080);
  await bench.start();
  await bench.advance(10_000);
  expect(bench.problem).toContain(`${endpoint} refuses connections`);
});

test("a port that did not answer is tested again", async () => {
  const { bench, proxy } = setUp({}, undefined, 8080);
  proxy.isSilent = true;
  await bench.start();
  expect(bench.problem).toBeFalsy();
  proxy.isSilent = false;
  await bench.advance(2_000);
  expect(bench.problem).toContain("refuses connections");
});

test("a mistake in the use of serveBalancer fails the start", async () => {
  await expect(setUp({}, {}).bench.start()).rejects.toThrow("needs balancer: true");
  await expect(setUp({ services: ["a b"] }).bench.start()).rejects.toThrow("not the name of a service");
  await expect(setUp({ listen: "banana" }).bench.start()).rejects.toThrow("listen must be :PORT or IP:PORT");
  const update = () => Promise.reject(new Error("fetch failed", { cause: new Error("refused") }));
  await expect(setUp({ update }).bench.start()).rejects.toThrow("has failed: fetch failed: refused");
  const idle = definePlugin({ name: "idle", description: "", balancer: true, options: {}, start: () => ({}) });
  await expect(createPluginBench(idle).start()).rejects.toThrow("call serveBalancer");
});

test("a balancer is not stopped while its port accepts connections, and its updates go on", async () => {
  const { ask, bench, proxy } = setUp({ servers: () => "stopped" });
  proxy.listens = true;
  await bench.start();
  await bench.advance(4_000);
  expect([bench.problem, proxy.updates.length]).toEqual([expect.stringContaining("serf plugin remove proxy"), 3]);
  for (const action of ["routes", "reach"]) await expect(ask(action, "web-1")).rejects.toThrow("accepts connections");
  proxy.listens = false;
  await bench.advance(2_000);
  expect([bench.problem, await ask("routes", "web-1")]).toMatchObject([undefined, { isStopped: true }]);
});

test.each(["update", "servers"] as const)("a call of %s that hangs fails the plugin after a minute", async (call) => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const { balancer, bench } = setUp({}, undefined, 0, "real");
  onTestFinished(() => void vi.useRealTimers());
  await bench.start();
  await vi.advanceTimersByTimeAsync(70_000);
  balancer[call] = () => new Promise<never>((_, reject) => onTestFinished(() => reject(new Error("over"))));
  bench.setMember(web(3));
  await vi.advanceTimersByTimeAsync(59_000);
  expect(bench.failure).toBeUndefined();
  await vi.advanceTimersByTimeAsync(4_000);
  expect(String(bench.failure)).toContain("within 60 s");
});
