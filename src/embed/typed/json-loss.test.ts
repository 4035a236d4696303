import { parse } from "node:querystring";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { defineCall, defineEvent, defineQuery } from "../../index.ts";
import { createFakeNode } from "../../testing/index.ts";

class Point {
  x = 1;
  move() {}
}

class Account {
  id = 7;
  #balance = 5;
  get balance() {
    return this.#balance;
  }
}

class Secret {
  #text = "a";
  read() {
    return this.#text;
  }
}

class Tree {
  toJSON() {
    return { parent: this };
  }
}

const shared = { a: 1 };
const schemas = { request: z.any(), response: z.any() };

function startNode() {
  const node = createFakeNode();
  onTestFinished(() => node.shutdown());
  return node;
}

function echo(data: unknown, given = {}) {
  const node = startNode();
  const call = defineCall<unknown, unknown>("echo", given);
  call.serve(node, (received) => received);
  return call.callMember(node, "self", data);
}

test.each<[string, unknown]>([
  ["Map", new Map([["a", 1]])],
  ["Map", runInNewContext("new Map()")],
  ["Set", new Set([1])],
  ["NaN", Number.NaN],
  ["-Infinity", Number.NEGATIVE_INFINITY],
  ["BigInt", 1n],
  ["Function", () => 1],
  ["Symbol", Symbol("a")],
  ["Promise", Promise.resolve(1)],
  ["Error", new Error("a")],
  ["RegExp", /a/],
  ["Uint8Array", Uint8Array.of(1)],
  ["URLSearchParams", new URLSearchParams("a=1")],
  ["an invalid Date", new Date(Number.NaN)],
  ["an instance without public fields", new Secret()],
  ["Set", { toJSON: () => new Set([1]) }],
  ["undefined in an array", undefined],
])("%s is refused with its path, with and without a schema", async (name, value) => {
  const issues = [{ path: ["items", 1], message: expect.stringContaining(name) }];
  for (const given of [{}, schemas])
    await expect(echo({ items: [0, value] }, given)).rejects.toMatchObject({ code: "INVALID_PAYLOAD", issues });
});

test.each<[string, unknown, string[], unknown]>([
  ["a Date", new Date(0), [], "1970-01-01T00:00:00.000Z"],
  ["a Date of another realm", runInNewContext("new Date(0)"), [], "1970-01-01T00:00:00.000Z"],
  ["a Buffer", Buffer.of(1), [], { type: "Buffer", data: [1] }],
  ["an instance with a getter", new Account(), ["balance"], { id: 7 }],
  ["an instance with a getter of its base class", new (class extends Account {})(), ["balance"], { id: 7 }],
])("%s needs a schema", async (_name, value, path, received) => {
  await expect(echo(value)).rejects.toMatchObject({ code: "INVALID_PAYLOAD", issues: [{ path }] });
  expect(await echo(value, schemas)).toEqual(received);
});

test.each<[string, unknown, unknown]>([
  ["an undefined property", { a: undefined, b: null }, { b: null }],
  ["an object with toJSON", { url: new URL("http://a/") }, { url: "http://a/" }],
  ["a Map with toJSON", Object.assign(new Map(), { toJSON: () => [1] }), [1]],
  ["an object without a prototype", parse("a=1"), { a: "1" }],
  ["an object of another realm", runInNewContext("({ a: [{}] })"), { a: [{}] }],
  ["an instance with public fields", new Point(), { x: 1 }],
  ["an empty instance of a class without methods", new (class {})(), {}],
  ["an object that occurs twice", [shared, shared], [{ a: 1 }, { a: 1 }]],
])("%s is sent", async (_name, value, received) => {
  expect(await echo(value)).toStrictEqual(received);
});

test("a cycle through toJSON is refused with its path", async () => {
  await expect(echo(new Tree())).rejects.toThrow("parent: cannot be converted to JSON: an object that contains itself");
});

test("events, queries and answers follow the same rule, each with its own schema", async () => {
  const node = startNode();
  const at = new Date(0);
  await expect(defineEvent<Date>("e").send(node, at)).rejects.toMatchObject({ code: "INVALID_PAYLOAD" });
  await defineEvent("e", z.any()).send(node, at);
  expect(() => defineQuery<Date, unknown>("q", { response: z.any() }).ask(node, at)).toThrow("a Date");
  const query = defineQuery<void, Date>("q", { response: z.any() });
  query.answer(node, () => at);
  expect(await node.receiveQuery("q")).toBe(JSON.stringify(at));
  const call = defineCall<unknown, Date>("c", { request: z.any() });
  call.serve(node, () => at);
  const failure = { code: "CALL_FAILED", cause: { code: "INVALID_ANSWER" } };
  await expect(call.callMember(node, "self", at)).rejects.toMatchObject(failure);
});
