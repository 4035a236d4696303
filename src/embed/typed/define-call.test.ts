import { once } from "node:events";
import * as v from "valibot";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { type CallDefinition, type CreateSerfOptions, defineCall, InvalidDataError, SerfError } from "../../index.ts";
import { createFakeNode, createTestCluster } from "../../testing/index.ts";

async function startPair(options: CreateSerfOptions = {}) {
  const cluster = await createTestCluster({
    nodes: [
      { nodeName: "a", ...options },
      { nodeName: "b", services: [{ name: "users" }] },
    ],
  });
  onTestFinished(() => cluster.close());
  const [a, b] = cluster.nodes;
  return { cluster, a, b, users: a.service("users") };
}

/** The definition of a program that has another version of the call. */
const untyped = defineCall<unknown, unknown>("get-user");

describe.each<[string, CallDefinition<{ id: string }, { born: string }, { id: number }, { born: Date }>]>([
  [
    "Zod",
    defineCall("get-user", {
      request: z.object({ id: z.string().transform(Number) }),
      response: z.object({ born: z.string().transform(async (text) => new Date(text)) }),
    }),
  ],
  [
    "Valibot",
    defineCall("get-user", {
      request: v.objectAsync({ id: v.pipe(v.string(), v.transform(Number)) }),
      response: v.object({
        born: v.pipe(
          v.string(),
          v.transform((text) => new Date(text)),
        ),
      }),
    }),
  ],
])("with %s", (_library, getUser) => {
  test("each side gets the output of its schema, by service and by member", async () => {
    const { a, b, users } = await startPair();
    getUser.serve(b, ({ id }) => ({ born: `${id + 1800}-12-10` }));
    expect(await getUser.call(users, { id: "15" })).toEqual({ born: new Date("1815-12-10") });
    expect(await getUser.callMember(a, "b", { id: "16" })).toEqual({ born: new Date("1816-12-10") });
  });

  test("an invalid request reaches no handler, and the caller gets INVALID_PAYLOAD with the field's path", async () => {
    const { b, users } = await startPair();
    const handler = vi.fn();
    getUser.serve(b, handler);
    const error = await untyped.call(users, { userId: "15" }).catch((error) => error);
    expect([error instanceof InvalidDataError, error instanceof SerfError]).toEqual([true, true]);
    expect(error).toMatchObject({ name: "InvalidDataError", code: "INVALID_PAYLOAD", issues: [{ path: ["id"] }] });
    expect(String(error)).toContain('the call "get-user" has an invalid payload: id: Invalid');
    expect(handler).not.toHaveBeenCalled();
  });

  test("an invalid answer is INVALID_ANSWER with the field's path", async () => {
    const { b, users } = await startPair();
    untyped.serve(b, () => ({ born: 1815 }));
    await expect(getUser.call(users, { id: "15" })).rejects.toMatchObject({
      code: "INVALID_ANSWER",
      issues: [{ path: ["born"] }],
    });
  });
});

test("a call with a key goes to the key's owner", async () => {
  await using cluster = await createTestCluster({ nodes: [1, 2, 3].map(() => ({ services: [{ name: "users" }] })) });
  const who = defineCall<void, string>("who");
  for (const node of cluster.nodes) who.serve(node, () => node.localMember.name);
  const users = cluster.nodes[0]!.service("users");
  const keys = [..."abcdefghijkl"];
  const answers = await Promise.all(keys.map((key) => who.call(users, undefined, { key })));
  expect(answers).toEqual(keys.map((key) => users.ownersOf(key)[0]?.node));
});

test("the handler gets the headers and the caller's name, and undefined differs from null", async () => {
  const { a, b, users } = await startPair();
  const seen: unknown[] = [];
  untyped.serve(b, (data, { headers, sourceNode }) => {
    seen.push([data, headers, sourceNode]);
    return data;
  });
  expect(await untyped.call(users, undefined)).toBeUndefined();
  expect(await untyped.call(users, null, { headers: { tenant: "ü" } })).toBeNull();
  expect(await untyped.callMember(a, "b", "", { headers: { tenant: "2" } })).toBe("");
  expect(seen).toEqual([
    [undefined, {}, "a"],
    [null, { tenant: "ü" }, "a"],
    ["", { tenant: "2" }, "a"],
  ]);
});

test("the caller's signal reaches the handler, and serve takes a concurrency", async () => {
  const { cluster, b, users } = await startPair();
  const steps: string[] = [];
  const handler = async (data: unknown, { signal }: { signal: AbortSignal }) => {
    steps.push(`${data} begins`);
    if (data === 1) await once(signal, "abort");
    steps.push(`${data} ends`);
  };
  untyped.serve(b, handler, { concurrency: 1 });
  const controller = new AbortController();
  const first = untyped.call(users, 1, { signal: controller.signal }).catch((reason) => reason);
  await cluster.until(() => steps.length === 1);
  const second = untyped.call(users, 2);
  await cluster.advance(1_000);
  controller.abort("enough");
  expect([await first, await second]).toEqual(["enough", undefined]);
  expect(steps).toEqual(["1 begins", "1 ends", "2 begins", "2 ends"]);
});

test("the caller's signal also ends the wait for the answer's schema", async () => {
  const { b, users } = await startPair();
  const controller = new AbortController();
  const hang = () => new Promise<boolean>(() => controller.abort("enough"));
  const call = defineCall("c", { response: v.pipeAsync(v.number(), v.checkAsync(hang)) });
  call.serve(b, () => 1);
  await expect(call.call(users, undefined, { signal: controller.signal })).rejects.toBe("enough");
});

test("a handler's error is CALL_FAILED, even if it is the INVALID_PAYLOAD of a nested call", async () => {
  const { b, users } = await startPair();
  const inner = defineCall("inner", { request: z.int() });
  inner.serve(b, () => undefined);
  untyped.serve(b, () => inner.callMember(b, "b", 0.5));
  await expect(untyped.call(users, 1)).rejects.toMatchObject({
    code: "CALL_FAILED",
    cause: { code: "INVALID_PAYLOAD" },
  });
});

test("data that is too large or not JSON fails the call", async () => {
  const { b, users } = await startPair({ callBytesMax: 4_096 });
  untyped.serve(b, () => 1n);
  await expect(untyped.call(users, "x".repeat(5_000))).rejects.toMatchObject({ code: "CALL_TOO_LARGE" });
  await expect(untyped.call(users, 1n)).rejects.toMatchObject({ code: "INVALID_PAYLOAD" });
  await expect(untyped.call(users, 1)).rejects.toMatchObject({
    code: "CALL_FAILED",
    cause: { code: "INVALID_ANSWER" },
  });
});

test("a handler that rejects with a plain object passes on its message and code", async () => {
  const { b, users } = await startPair();
  const fields = { message: "no such row", code: "NOT_FOUND" };
  untyped.serve(b, () => Promise.reject(fields));
  await expect(untyped.call(users, 1)).rejects.toMatchObject({ code: "CALL_FAILED", cause: fields });
});

test("mistakes in JavaScript are INVALID_OPTION", async () => {
  const { a, users } = await startPair();
  const invalid = { code: "INVALID_OPTION" };
  await expect(untyped.call(a as never, 1)).rejects.toThrow("use callMember");
  await expect(untyped.call(users, 1, { headers: { n: 1 as never } })).rejects.toMatchObject(invalid);
  await expect(untyped.call(users, 1, { timeout: 1 } as never)).rejects.toMatchObject(invalid);
  for (const schemas of [z.string(), { input: z.string() }, { request: {} }, { response: {} }])
    expect(() => defineCall("c", schemas as never)).toThrow(expect.objectContaining(invalid));
});

test("a fake node can stand in for the member that another fake node calls", async () => {
  await using server = createFakeNode();
  untyped.serve(server, (data) => [data]);
  await using node = createFakeNode({ call: (_member, name, payload) => server.receiveCall(name, payload) });
  node.setMember({ name: "w-1", tags: { "svc.users": "9000" } });
  expect(await untyped.call(node.service("users"), 1)).toEqual([1]);
  expect(await untyped.callMember(server, "self", 2)).toEqual([2]);
});

describe("on the wire", () => {
  test("a request, an answer and a refusal have the JSON of PROTOCOL.md", async () => {
    const { a, b, users } = await startPair();
    defineCall("double", { request: v.object({ n: v.number("no number") }), response: v.number() }).serve(
      b,
      ({ n }) => 2 * n,
    );
    const double = async (json: string) => String(await a.call("b", "double", json));
    expect(await double('{"data":{"n":2},"headers":{},"later":1}')).toBe('{"data":4,"headers":{}}');
    expect(await double('{"data":{"n":""},"headers":{}}')).toBe(
      '{"issues":[{"path":["n"],"message":"no number"}],"headers":{}}',
    );
    b.serve("get-user", ({ payload }) => JSON.stringify({ data: String(payload), headers: {} }));
    expect(await untyped.call(users, 7, { headers: { a: "b" } })).toBe('{"data":7,"headers":{"a":"b"}}');
  });

  test.each(["", "Ada", "7", "null", '{"data":7}', '{"headers":[]}', '{"headers":{"a":1}}'])(
    "a typed side refuses the bytes '%s' of the other side, even without a schema",
    async (bytes) => {
      const { a, b, users } = await startPair();
      const message = expect.stringContaining("the other side uses bytes");
      b.serve("get-user", () => bytes);
      await expect(untyped.call(users, 7)).rejects.toMatchObject({ code: "INVALID_ANSWER", message });
      const handler = vi.fn();
      untyped.serve(a, handler);
      const cause = { code: "INVALID_PAYLOAD", message };
      await expect(b.call("a", "get-user", bytes)).rejects.toMatchObject({ code: "CALL_FAILED", cause });
      expect(handler).not.toHaveBeenCalled();
    },
  );

  test("the issues of another member are limited and escaped, whatever their form", async () => {
    const { b, users } = await startPair();
    const long = { path: Array(100).fill("k".repeat(1_000)), message: "m".repeat(1_000) };
    const issues = [null, { path: [null, { toString: 1 }], message: "a\nb" }, ...Array(100).fill(long)];
    b.serve("get-user", () => JSON.stringify({ issues, headers: {} }));
    const error = (await untyped.call(users, 7).catch((error) => error)) as InvalidDataError;
    expect(error.message).toMatch(/payload: \?; \?\.\?: a\\nb; k{200}: m{200}; and 7 more$/);
    expect([error.issues.length, error.issues[2]?.path.length]).toEqual([10, 32]);
  });
});
