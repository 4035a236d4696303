/** Programs in JavaScript can pass anything. An argument of the wrong type is refused. */

import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { createSerf, type SerfNode } from "../../../src/index.ts";

const bind = "127.0.0.1:0";
const map = new Map([["role", "web"]]) as never;

const refusal = (text: string) => ({ code: "INVALID_OPTION", message: expect.stringContaining(text) });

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
    ["of a run", () => client.listRuns(map)],
    ["coalesce", () => agent.userEvent("deploy", "", { coalesce: 0 as never })],
    ["of userEvent", () => agent.userEvent("deploy", "", false as never)],
    ["of forceLeave", () => agent.forceLeave("b", true as never)],
    ["of join", () => agent.join([`127.0.0.1:${agent.bound.port}`], true as never)],
  ];
  for (const [expected, use] of uses) await expect(use(), expected).rejects.toMatchObject(refusal(expected));
});

test("a key in place of the options does not appear in the error", async () => {
  await expect(createSerf("secret" as never)).rejects.toThrow(/must be a plain object, is String$/);
});

test("options that say none, and objects of a class, are accepted", async () => {
  const node = await start({ logger: false, metrics: null, memberlist: null, tags: new (class {})() });
  expect(node.localMember.tags).toEqual({});
});
