import * as v from "valibot";
import { expect, expectTypeOf, test, vi } from "vitest";
import { z } from "zod";
import { recordWarnings } from "../../../test/support/runner/process-warnings.ts";
import { createLogger, defineQuery, type TypedAnswer } from "../../index.ts";
import { createFakeNode, createTestCluster } from "../../testing/index.ts";
import type { QueryDefinition } from "./define-query.ts";

const stock = defineQuery("stock", {
  request: z.object({ sku: z.string().transform((sku) => sku.toUpperCase()) }),
  response: v.objectAsync({ count: v.number() }),
});

async function collect<T>(replies: AsyncIterable<TypedAnswer<T>>): Promise<TypedAnswer<T>[]> {
  const all: TypedAnswer<T>[] = [];
  for await (const reply of replies) all.push(reply);
  return all.sort((a, b) => a.from.localeCompare(b.from));
}

test("invalid answers to a query do not hide the valid ones", async () => {
  await using cluster = await createTestCluster({ nodes: 4 });
  const [a, b, c, d] = cluster.nodes;
  a.answer("stock", () => "not JSON");
  b.answer("stock", () => '{"count":"3"}');
  c.answer("stock", ({ payload }) => `{"count":${payload.length}}\n`);
  stock.answer(d, async ({ sku }) => ({ count: sku === "A1" ? 7 : 0 }));
  expect(await collect(stock.ask(a, { sku: "a1" }))).toMatchObject([
    { kind: "invalid", from: "node-1", error: { code: "INVALID_ANSWER", issues: [{ path: [] }] } },
    { kind: "invalid", from: "node-2", error: { code: "INVALID_ANSWER", issues: [{ path: ["count"] }] } },
    { kind: "response", from: "node-3", data: { count: '{"sku":"a1"}'.length } },
    { kind: "response", from: "node-4", data: { count: 7 } },
  ]);
});

test("a query takes the options of ask, and an answer can be null but not undefined", async () => {
  await using cluster = await createTestCluster({ nodes: 3 });
  const [a, b, c] = cluster.nodes;
  const ping = defineQuery<void, null>("ping");
  for (const node of [a, b]) ping.answer(node, () => null);
  ping.answer(c, () => undefined);
  expect(await collect(ping.ask(a, undefined, { filterNodes: ["node-2", "node-3"], requestAck: true }))).toEqual([
    { kind: "ack", from: "node-2" },
    { kind: "response", from: "node-2", data: null },
    { kind: "ack", from: "node-3" },
  ]);
});

test("an invalid query reaches no handler and gets no answer", async () => {
  const warnings = recordWarnings();
  await using node = createFakeNode();
  const seen: unknown[] = [];
  const remove = stock.answer(node, (data) => ({ count: seen.push(data) }));
  expect(await node.receiveQuery("stock", "{")).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining('the query "stock" has an invalid payload: not JSON')]);
  remove();
  stock.answer(node, (data) => ({ count: seen.push(data) }), { onInvalid: ({ issues }) => seen.push(issues[0]?.path) });
  expect(await node.receiveQuery("stock", '{"sku":1}')).toBeUndefined();
  expect(await node.receiveQuery("stock", '{"sku":"a"}')).toBe('{"count":2}');
  expect(seen).toEqual([["sku"], { sku: "A" }]);
});

test("a fake node's option answer supplies the answers", async () => {
  await using node = createFakeNode({ answer: () => ({ b: '{"count":1}' }) });
  expect(await collect(stock.ask(node, { sku: "a" }))).toEqual([{ kind: "response", from: "b", data: { count: 1 } }]);
});

test.each<[string, () => unknown, string]>([
  ["rejects", () => Promise.reject(new Error("no database")), "no database"],
  ["returns a BigInt", () => 1n, "has an invalid answer: cannot be converted to JSON"],
  ["returns too much", () => "x".repeat(2_000), "exceeds"],
])("a handler that %s sends no answer, and a warning says why", async (_what, handler, reason) => {
  const warnings = recordWarnings();
  await using cluster = await createTestCluster({ nodes: 1 });
  const query = defineQuery<void, unknown>("q");
  query.answer(cluster.nodes[0]!, handler);
  expect(await collect(query.ask(cluster.nodes[0]!))).toEqual([]);
  expect(warnings.join()).toContain(reason);
});

test("ask throws for data that is too large or not JSON, and answer throws for a second handler", async () => {
  await using cluster = await createTestCluster({ nodes: 1 });
  const [node] = cluster.nodes;
  const query = defineQuery<unknown, null>("q");
  expect(() => query.ask(node, "x".repeat(2_000))).toThrow(expect.objectContaining({ code: "QUERY_TOO_LARGE" }));
  expect(() => query.ask(node, 1n)).toThrow(expect.objectContaining({ code: "INVALID_PAYLOAD" }));
  query.answer(node, () => null);
  expect(() => query.answer(node, () => null)).toThrow("already has a handler");
});

test("a query is sent before its loop begins, and leaving the loop stops it", async () => {
  await using cluster = await createTestCluster({ nodes: 2 });
  const [a, b] = cluster.nodes;
  let asked = 0;
  stock.answer(b, () => ({ count: ++asked }));
  const ask = vi.spyOn(a, "ask");
  const replies = stock.ask(a, { sku: "a" }, { timeoutMs: 3_600_000 });
  await cluster.until(() => asked === 1);
  for await (const _reply of replies) break;
  expect(await ask.mock.results[0]?.value.ended).toBe("stopped");
});

test("the failure of a handler reaches the node's logger, and is still a process warning", async () => {
  const warnings = recordWarnings();
  const lines: string[] = [];
  await using cluster = await createTestCluster({ nodes: 0 });
  const node = await cluster.createSerf({ logger: createLogger("ERR", (_, line) => lines.push(line)) });
  const flush = defineQuery("flush");
  flush.answer(node, () => Promise.reject(new Error("no database")));
  flush.ask(node, undefined);
  await cluster.advance(100);
  const reported = [expect.stringContaining("no database")];
  expect([lines, warnings]).toEqual([reported, reported]);
});

test("a handler that throws a value without text causes only a warning", async () => {
  const warnings = recordWarnings();
  await using cluster = await createTestCluster({ nodes: 1 });
  const echo = defineQuery<object>("echo");
  echo.answer(cluster.nodes[0], (data) => Promise.reject(data));
  expect(await collect(echo.ask(cluster.nodes[0], { toString: 1 }))).toEqual([]);
  expect(warnings).toHaveLength(1);
});

test("a generic helper infers the declared type of the response", () => {
  const responsesOf = <Request, Response>(_: QueryDefinition<Request, Response>): Response[] => [];
  expectTypeOf(responsesOf(defineQuery("flush"))).items.toBeVoid();
});
