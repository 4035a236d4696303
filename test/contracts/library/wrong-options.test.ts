/** Programs in JavaScript can pass anything. Those that have always run go on, and get a warning. */

import { expect, onTestFinished, test, vi } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { createSerf, type SerfNode } from "../../../src/index.ts";

const bind = "127.0.0.1:0";
const map = new Map([["role", "web"]]) as never;

function watchWarnings() {
  const { mock } = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  return () => mock.calls.map(([text]) => text);
}

async function start(options: object = {}) {
  const node = await createSerf({ nodeName: "a", bind, ...options });
  onTestFinished(() => node.shutdown());
  node.serve("echo", () => "");
  return node;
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
])("a node goes on, and warns once: %s", async (expected, use) => {
  const warnings = watchWarnings();
  const node = await start();
  await use(node);
  await use(node);
  expect(warnings()).toEqual([expect.stringContaining(expected)]);
});

test("agents and clients warn of options of a wrong type too", async () => {
  const warnings = watchWarnings();
  const agent = await createAgent({ bind, rpcAddress: bind, tags: new WeakMap() as never });
  onTestFinished(() => agent.shutdown());
  const client = await connectSerf({ address: agent.rpcAddress });
  expect(await client.members("failed" as never)).toHaveLength(1);
  await expect(client.setMaintenance("shop", true, "blue" as never)).rejects.toThrow("must be a plain object");
  await expect(client.deploy("shop", "1", map)).rejects.toThrow("must be a plain object");
  await client.stream("*", 5 as never);
  await client.monitor("ERR", 5 as never);
  await client.listRuns(map);
  await agent.userEvent("deploy", "", { coalesce: 0 as never });
  client.close();
  const expected = ["WeakMap", "of members", "of stream", "of monitor", "of a run", "coalesce"];
  expect(warnings()).toEqual(expected.map((text) => expect.stringContaining(text)));
});

test("options that say none, and objects of a class, cause no warning", async () => {
  const warnings = watchWarnings();
  await start({ logger: false, metrics: null, memberlist: null, tags: new (class {})() });
  expect(warnings()).toEqual([]);
});
