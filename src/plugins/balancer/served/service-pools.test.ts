import { cp, readdir } from "node:fs/promises";
import { expect, onTestFinished, test } from "vitest";
import { restartTag } from "../../../base/cluster/services.ts";
import {
  createPluginBench,
  definePlugin,
  type PluginBenchOptions,
  type WatchedService,
  watchService,
} from "../../index.ts";

const web = (number: number, more = {}) => ({
  name: `web-${number}`,
  address: `10.0.1.${number}`,
  services: [{ name: "shop", port: 8000, ...more }],
});

async function start(options: PluginBenchOptions<Record<never, never>>) {
  const heard: string[] = [];
  let shop!: WatchedService;
  let folder = "";
  const plugin = definePlugin({
    ...{ name: "reader", description: "", options: {} },
    async start(context) {
      folder = await context.dataDirectory();
      shop = await watchService(context, "Shop");
      shop.onChange((instances) => void heard.push(instances.map(({ node }) => node).join()));
      return {};
    },
  });
  const bench = await createPluginBench(plugin, options).start();
  onTestFinished(() => bench.stop());
  return { bench, folder, heard, nodes: () => shop.instances().map(({ node }) => node), shop };
}

test("a plugin gets the instances that should get requests, and hears of each change", async () => {
  const members = [
    web(1, { address: "fd00::1", id: "a", tags: { a: "b" } }),
    web(2, { health: "down" }),
    web(3, { weight: 0 }),
  ];
  const { bench, heard, shop } = await start({ members });
  const place = { address: "fd00::1", port: 8000, endpoint: "[fd00::1]:8000" };
  expect(shop.instances()).toEqual([
    { service: "shop", node: "web-1", id: "a", ...place, weight: 1, tags: { a: "b" } },
  ]);
  bench.setMember(web(2));
  bench.setMember({ name: "web-2", tags: { zone: "a" } });
  bench.setMember({ name: "web-1", tags: { weight: "0" } });
  await bench.settle();
  expect(heard).toEqual(["web-1,web-2", "web-2"]);
});

test("a member stays listed while its agent restarts, for a minute", async () => {
  const { bench, nodes } = await start({ members: [web(1), web(2), web(3)] });
  bench.setMember({ name: "web-1", tags: { [restartTag]: "1" } });
  bench.setMember({ name: "web-1", status: "failed" });
  await bench.advance(50_000);
  expect(nodes()).toEqual(["web-1", "web-2", "web-3"]);
  await bench.advance(20_000);
  expect(nodes()).toEqual(["web-2", "web-3"]);
});

test("silent members stay listed while their service answers", async () => {
  let answer: "accepted" | "refused" = "accepted";
  const connect = (_: string, port: number) => (port === 8000 ? answer : "silent");
  const { bench, heard, nodes } = await start({ members: [web(1)], connect });
  bench.setMember({ name: "web-1", status: "failed" });
  await bench.advance(10_000);
  expect([nodes(), heard]).toEqual([["web-1"], []]);
  answer = "refused";
  await bench.advance(10_000);
  expect([nodes(), heard]).toEqual([[], [""]]);
});

test("while the agent joins, the list has the saved members, which lie apart from the plugin's own files", async () => {
  const first = await start({ members: [web(1)] });
  await first.bench.advance(10_000);
  expect(await readdir(first.folder)).toEqual(["serf-members"]);
  let shop!: WatchedService;
  const plugin = definePlugin({
    ...{ name: "reader", description: "", options: {} },
    async start(context) {
      await cp(first.folder, await context.dataDirectory(), { recursive: true });
      shop = await watchService(context, "shop");
      return {};
    },
  });
  const bench = await createPluginBench(plugin, { members: [{ name: "self", isJoining: true }] }).start();
  onTestFinished(() => bench.stop());
  expect(shop.instances()).toMatchObject([{ node: "web-1" }]);
  bench.setMember(web(2));
  bench.setMember({ name: "self", isJoining: false });
  expect(shop.instances()).toMatchObject([{ node: "web-2" }]);
});

test.each([
  ["self", ["self"]],
  ["web-1", []],
])("after a crash, a service that had run on %s begins with the list %j", async (name, nodes) => {
  const first = await start({ members: [{ ...web(1), name }, { name: "other" }] });
  await first.bench.advance(10_000);
  let listed: string[] = [];
  const plugin = definePlugin({
    ...{ name: "reader", description: "", options: {} },
    async start(context) {
      await cp(first.folder, await context.dataDirectory(), { recursive: true });
      Object.assign(context.pools, { cause: "restart" });
      // The docker plugin reports this node's containers a moment after the start.
      const report = setTimeout(() => bench.setMember({ ...web(1), name: "self" }), name === "self" ? 300 : 9_000);
      listed = (await watchService(context, "shop")).instances().map(({ node }) => node);
      clearTimeout(report);
      return {};
    },
  });
  const bench = createPluginBench(plugin, { members: [{ name: "other" }] });
  onTestFinished(() => bench.stop());
  await bench.start();
  expect(listed).toEqual(nodes);
});
