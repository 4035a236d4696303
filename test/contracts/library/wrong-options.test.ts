/** Programs in JavaScript can pass anything. An argument of the wrong type is refused. */

import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { createSerf, type SerfNode } from "../../../src/index.ts";
import { createTestCluster } from "../../../src/testing/index.ts";

const bind = "127.0.0.1:0";
const map = new Map([["role", "web"]]) as never;

const refusal = (text: string) => ({ code: "INVALID_OPTION", message: expect.stringContaining(text) });

async function start(options: object = {}) {
  const node = await createSerf({ nodeName: "a", bind, ...options });
  onTestFinished(() => node.shutdown());
  node.serve("echo", () => "");
  return node;
}

async function startCluster() {
  const cluster = await createTestCluster({ nodes: 1 });
  onTestFinished(() => cluster.close());
  return cluster;
}

test.each<[string, (node: SerfNode) => unknown]>([
  ["tags must be a plain object, is Map", () => start({ tags: map })],
  ["memberlist must be a plain object, is Promise", () => start({ memberlist: Promise.resolve({}) })],
  ["memberlist must be a plain object, is Boolean", () => start({ memberlist: true })],
  ["tags must be a plain object, is Set", (node) => node.setTags(new Set() as never)],
  ["filterTags must be a plain object, is Map", (node) => node.ask("load", "", { filterTags: map })],
  ["options of ask must be a plain object, is Number", (node) => node.ask("load", "", 500 as never)],
  ["options of a call or stream must be", (node) => node.call("a", "echo", "", new AbortController().signal as never)],
  ["options of events must be", (node) => node.events(10 as never)],
  ["options of on must be", (node) => node.on("user", () => {}, new AbortController().signal as never)],
  ["options of join must be", (node) => node.join([`127.0.0.1:${node.localMember.port}`], true as never)],
  ["options of forceLeave must be", (node) => node.forceLeave("b", true as never)],
  ["options of userEvent must be", (node) => node.userEvent("deploy", "", false as never)],
  ["coalesce must be true or false, is String", (node) => node.userEvent("deploy", "", { coalesce: "no" as never })],
  ['"my api" is not the name of a service', (node) => node.service("my api").ready()],
  ['"" is not the name of a service', (node) => node.fetchServices("")],
  ['query or ended, is "member-joined"', (node) => node.once("member-joined" as never)],
  ['query or ended, is "user:deploy"', (node) => node.on("user:deploy" as never, () => {})],
  ['query or ended, is "failed"', (node) => node.once("failed" as never, () => {})],
  ['unknown option "timeout"', (node) => node.once("user", { timeout: 5 } as never)],
  ['unknown option "timeoutMs"', (node) => node.service("api").ready({ timeoutMs: 5 } as never)],
  ["the name of a query must be a string", (node) => node.answer(undefined as never, () => "")],
  ["only Serf itself answers", (node) => node.answer("_serf_ping", () => "")],
  ["operation must be", (node) => node.requestKeys("rotate" as never)],
  ["time must be virtual, manual or real", () => createTestCluster({ time: "fake" as never })],
  ["ms must be a finite number", async () => (await startCluster()).advance(Number.POSITIVE_INFINITY)],
  ["limitMs must be a number", async () => (await startCluster()).until(() => false, { limitMs: Number.NaN })],
])("a node refuses: %s", async (expected, use) => {
  const node = await start();
  await expect(async () => use(node)).rejects.toMatchObject(refusal(expected));
});

test("agents and clients refuse options of a wrong type too", async () => {
  await expect(createAgent({ bind, tags: new WeakMap() as never })).rejects.toMatchObject(refusal("WeakMap"));
  const agent = await createAgent({ bind, rpcAddress: bind });
  onTestFinished(() => agent.shutdown());
  const client = await connectSerf({ address: agent.rpcAddress });
  onTestFinished(() => client.close());
  const uses: [string, () => Promise<unknown>][] = [
    ["of members", () => client.members("failed" as never)],
    ["must be a plain object", () => client.setMaintenance("shop", true, "blue" as never)],
    ["must be a plain object", () => client.deploy("shop", "1", map)],
    ["of monitor", () => client.monitor("ERR", 5 as never)],
    ['query or missed, is "user:deploy"', () => client.once("user:deploy" as never)],
    ['query or missed, is "ended"', async () => client.on("ended" as never, () => {})],
    ['unknown option "timeout"', () => client.once("user", { timeout: 5 } as never)],
    ['query or ended, is "joined"', () => agent.once("joined" as never)],
    ["of a run", () => client.listRuns(map)],
    ["coalesce", () => agent.userEvent("deploy", "", { coalesce: 0 as never })],
    ["of userEvent", () => agent.userEvent("deploy", "", false as never)],
    ["of forceLeave", () => agent.forceLeave("b", true as never)],
    ["of join", () => agent.join([`127.0.0.1:${agent.bound.port}`], true as never)],
  ];
  for (const [expected, use] of uses)
    await expect(async () => use(), expected).rejects.toMatchObject(refusal(expected));
});

test.each(["", "10.0.0.1, 10.0.0.2", "10.0.0.1:port", "exec=seeds"])("join refuses the only seed %j", async (seed) => {
  await expect(start({ join: [seed] })).rejects.toMatchObject({ code: "INVALID_ADDRESS" });
});

test("a usable seed, a service name in capitals, and the listeners of Node's helpers are accepted", async () => {
  const first = await start();
  const node = await start({ nodeName: "b", join: [`127.0.0.1:${first.localMember.port}`, ""] });
  await first.provide({ name: "api" });
  await node.service("API").ready();
  const received = once(node as never, "user");
  await first.userEvent("deploy");
  expect(await received).toMatchObject([{ name: "deploy" }]);
});

test("a key in place of the options does not appear in the error", async () => {
  await expect(createSerf("secret" as never)).rejects.toThrow(/must be a plain object, is String$/);
});

test("options that say none, and objects of a class, are accepted", async () => {
  const node = await start({ logger: false, metrics: null, memberlist: null, tags: new (class {})() });
  expect(node.localMember.tags).toEqual({});
});
