import { setImmediate as settle } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import * as v from "valibot";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { recordWarnings } from "../../../test/support/runner/process-warnings.ts";
import { defineEvent, type InvalidDataError, type StandardSchema } from "../../index.ts";
import { createFakeNode, createTestCluster } from "../../testing/index.ts";

function fakeNode() {
  const node = createFakeNode();
  onTestFinished(() => node.shutdown());
  return node;
}

/** Delivers the payloads to a listener with this schema. */
async function receive(schema: StandardSchema | undefined, ...payloads: (string | Uint8Array)[]) {
  const node = fakeNode();
  const data: unknown[] = [];
  const errors: InvalidDataError[] = [];
  defineEvent("e", schema).on(node, (one) => data.push(one), { onInvalid: (error) => errors.push(error) });
  for (const payload of payloads) node.receiveUserEvent("e", payload);
  await settle();
  return { data, errors };
}

/** A schema that accepts a value only after `open` was called for it. */
function gatedSchema() {
  const gates = new Map<unknown, () => void>();
  const validate = (value: unknown) =>
    new Promise<{ value: unknown }>((resolve) => gates.set(value, () => resolve({ value })));
  const open = async (value: unknown) => {
    await settle();
    gates.get(value)?.();
    await settle();
  };
  return { schema: { "~standard": { version: 1, validate } } satisfies StandardSchema, open };
}

describe.each<[string, StandardSchema<{ items: { sku: string }[] }>]>([
  ["Zod", z.object({ items: z.array(z.object({ sku: z.string() })) })],
  ["Valibot", v.object({ items: v.array(v.object({ sku: v.string() })) })],
  ["async Zod", z.object({ items: z.array(z.object({ sku: z.string().refine(async () => true) })) })],
  ["async Valibot", v.objectAsync({ items: v.array(v.object({ sku: v.string() })) })],
])("with %s", (_library, schema) => {
  test("an event reaches every member as plain JSON, and no listener of another name", async () => {
    await using cluster = await createTestCluster({ nodes: 2 });
    const [a, b] = cluster.nodes;
    const ordered = defineEvent("ordered", schema);
    const seen: unknown[] = [];
    for (const node of [a, b]) ordered.on(node, ({ items }) => seen.push(items));
    defineEvent("other", schema).on(b, () => seen.push("other"));
    const raw = b.once("user");
    await ordered.send(a, { items: [{ sku: "ä" }] });
    expect(String((await raw).payload)).toBe('{"items":[{"sku":"ä"}]}');
    await cluster.advance(1_000);
    expect(seen).toEqual([[{ sku: "ä" }], [{ sku: "ä" }]]);
  });

  test("an invalid event goes to onInvalid with the field's path, and the next one is delivered", async () => {
    const { data, errors } = await receive(schema, '{"items":[{"sku":1}]}', '{"items":[]}');
    expect(data).toEqual([{ items: [] }]);
    expect(errors).toMatchObject([{ code: "INVALID_PAYLOAD", issues: [{ path: ["items", 0, "sku"] }] }]);
    expect(errors[0]?.message).toMatch(/^the event "e" has an invalid payload: items\.0\.sku: Invalid/);
  });
});

describe("payloads", () => {
  test("malformed JSON and invalid UTF-8 go to onInvalid, even without a schema", async () => {
    const { data, errors } = await receive(undefined, "{", "v1.2", Uint8Array.of(0x22, 0xff, 0x22));
    expect(data).toEqual([]);
    expect(errors.map(({ issues }) => issues[0]?.message.split(":")[0])).toEqual(["not JSON", "not JSON", "not UTF-8"]);
  });

  test("a byte order mark and a final line feed are accepted, and an empty payload is undefined", async () => {
    const { data } = await receive(undefined, '\ufeff{"a":1}\r\n', "", "\n", "null", "0");
    expect(data).toEqual([{ a: 1 }, undefined, undefined, null, 0]);
  });

  test("an empty payload is invalid if the schema needs a value", async () => {
    expect(await receive(z.object({}), "")).toMatchObject({ data: [], errors: [{ code: "INVALID_PAYLOAD" }] });
  });

  test("the key __proto__ changes no prototype", async () => {
    const { data } = await receive(undefined, '{"__proto__":{"admin":true}}');
    expect(Object.getPrototypeOf(data[0])).toBe(Object.prototype);
    expect(Object.keys(Object(data[0]))).toEqual(["__proto__"]);
  });

  test("a Date arrives as a string, unless the schema transforms it", async () => {
    const node = fakeNode();
    const at = new Date(0);
    const seen: unknown[] = [];
    defineEvent<Date>("e").on(node, (data) => seen.push(data));
    const asInTheGuide = z.union([z.date(), z.iso.datetime()]).pipe(z.coerce.date());
    defineEvent("e", asInTheGuide).on(node, (data) => seen.push(data));
    expect(await receive(asInTheGuide, "null")).toMatchObject({ data: [] });
    defineEvent("e", z.date()).on(node, (data) => seen.push(data), { onInvalid: ({ code }) => seen.push(code) });
    await defineEvent("e", asInTheGuide).send(node, at);
    await settle();
    expect(seen).toEqual(["1970-01-01T00:00:00.000Z", at, "INVALID_PAYLOAD"]);
  });

  test.each<[string, StandardSchema]>([
    [
      "throws",
      v.pipe(
        v.string(),
        v.transform((text) => new URL(text).host),
      ),
    ],
    [
      "rejects",
      v.pipeAsync(
        v.string(),
        v.transformAsync(async (text) => new URL(text).host),
      ),
    ],
    // An unhandled rejection would fail the run.
    ["rejects in Zod", z.string().transform(async (text) => new URL(text).host)],
  ])("a schema that %s has refused the data", async (_how, schema) => {
    expect(await receive(schema, '"?"', '"http://a"')).toMatchObject({
      data: ["a"],
      errors: [{ issues: [{ message: "the schema failed: Invalid URL" }], cause: { code: "ERR_INVALID_URL" } }],
    });
  });

  test("a schema's promise from another realm is awaited", async () => {
    const validate = () => runInNewContext('Promise.resolve({ issues: [{ message: "no" }] })');
    expect(await receive({ "~standard": { version: 1, validate } }, "1")).toMatchObject({ data: [], errors: [{}] });
  });
});

describe("sending", () => {
  test("an event without data has an empty payload, and coalesces only if asked to", async () => {
    const node = fakeNode();
    const sent = vi.spyOn(node, "userEvent");
    await defineEvent("flush").send(node);
    await defineEvent<number>("level").send(node, 3, { coalesce: true });
    expect(sent.mock.calls).toEqual([
      ["flush", "", { coalesce: false }],
      ["level", "3", { coalesce: true }],
    ]);
  });

  test("userEvent, like a typed event, does not coalesce by default", async () => {
    const node = fakeNode();
    const received = node.once("user");
    await node.userEvent("purge");
    expect(await received).toMatchObject({ coalesce: false });
  });

  test("send rejects a BigInt, a cycle, and data over the size limit", async () => {
    const cycle: unknown[] = [];
    cycle.push(cycle);
    const send = (data: unknown) => defineEvent<unknown>("e").send(fakeNode(), data);
    await expect(send({ id: 1n })).rejects.toThrow(/invalid payload: id: cannot be converted to JSON: .*BigInt/);
    await expect(send(cycle)).rejects.toMatchObject({ code: "INVALID_PAYLOAD" });
    await expect(send("x".repeat(600))).rejects.toMatchObject({ code: "USER_EVENT_TOO_LARGE" });
  });

  test("a send that the node refuses is not an unhandled rejection, as with userEvent", async () => {
    const unhandled = vi.fn();
    process.on("unhandledRejection", unhandled);
    onTestFinished(() => void process.off("unhandledRejection", unhandled));
    void defineEvent<string>("e").send(fakeNode(), "x".repeat(600));
    await settle();
    expect(unhandled).not.toHaveBeenCalled();
  });

  test("defineEvent refuses a value that is not a schema", () => {
    for (const schema of [{ sku: z.string() }, null])
      expect(() => defineEvent("e", schema as never)).toThrow("the schema must be a Standard Schema");
  });
});

describe("warnings", () => {
  test("invalid events cause one warning a minute, which counts the others and escapes the sender's text", async () => {
    const warnings = recordWarnings();
    const now = vi.spyOn(performance, "now").mockReturnValue(0);
    const node = fakeNode();
    defineEvent("e", z.record(z.string(), z.number())).on(node, () => undefined);
    const hostile = JSON.stringify({ [`\n\x1b[2J${"x".repeat(5_000)}`]: "" });
    for (let count = 0; count < 100; count++) node.receiveUserEvent("e", hostile);
    await settle();
    expect(warnings).toHaveLength(1);
    expect(warnings[0]).toMatch(/^serf: the event "e" has an invalid payload: \\n\\x1b\[2Jx{195}: Invalid[ -~]+$/);
    now.mockReturnValue(60_000);
    node.receiveUserEvent("e", "{");
    await settle();
    expect(warnings[1]).toMatch(/not JSON.*\(99 more like it/);
  });

  test("a listener or onInvalid that throws or rejects causes a warning, and later events arrive", async () => {
    const warnings = recordWarnings();
    const node = fakeNode();
    const event = defineEvent<{ sku: string }>("e");
    const seen: string[] = [];
    const onInvalid = () => {
      throw new Error("from\x1b onInvalid");
    };
    event.on(node, ({ sku }) => seen.push(sku), { onInvalid });
    event.on(node, () => Promise.reject(new Error("from a promise")), { onInvalid: () => undefined });
    for (const payload of ["null", "{", '{"sku":"a"}']) node.receiveUserEvent("e", payload);
    await settle();
    expect(seen).toEqual(["a"]);
    expect(warnings).toHaveLength(3);
    for (const text of ['the event "e" failed: TypeError', "from\\x1b onInvalid", "from a promise"])
      expect(warnings.join()).toContain(text);
  });
});

describe("order", () => {
  test("events of all names keep their order while a schema is asynchronous", async () => {
    const node = fakeNode();
    const { schema, open } = gatedSchema();
    const seen: unknown[] = [];
    defineEvent("slow", schema).on(node, (data) => seen.push(data));
    defineEvent<number>("quick").on(node, (data) => seen.push(data));
    for (const [index, name] of ["quick", "slow", "slow", "quick"].entries()) node.receiveUserEvent(name, `${index}`);
    await open(2);
    expect(seen).toEqual([0]);
    await open(1);
    node.receiveUserEvent("quick", "4");
    await open(2);
    node.receiveUserEvent("quick", "5");
    await settle();
    expect(seen).toEqual([0, 1, 2, 3, 4, 5]);
  });

  test("each of 400 listeners with a Zod schema gets each event of a burst, in order", async () => {
    const node = fakeNode();
    const changed = defineEvent("changed", z.number());
    const seen = Array.from({ length: 400 }, (): number[] => []);
    for (const own of seen) changed.on(node, (data) => own.push(data));
    const sent = [...Array(50).keys()];
    for (const number of sent) node.receiveUserEvent("changed", `${number}`);
    await settle();
    expect(seen).toEqual(seen.map(() => sent));
  });

  test("issues and paths in subclasses of Array, as from ArkType, become plain arrays", async () => {
    class Own extends Array {}
    const validate = () => ({ issues: Own.of({ message: "wrong", path: Own.of("id") }) });
    const { errors } = await receive({ "~standard": { version: 1, validate } }, "1");
    expect(errors[0]!.issues).toStrictEqual([{ message: "wrong", path: ["id"] }]);
  });

  test("a pending schema holds up neither another node nor more than 16,384 events", async () => {
    const warnings = recordWarnings();
    const [node, other] = [fakeNode(), fakeNode()];
    const { schema, open } = gatedSchema();
    const seen: number[] = [];
    defineEvent("slow", schema).on(node, () => undefined);
    for (const one of [node, other]) defineEvent<number>("quick").on(one, (data) => seen.push(data));
    node.receiveUserEvent("slow", "0");
    for (let number = 1; number <= 16_388; number++) node.receiveUserEvent("quick", `${number}`);
    other.receiveUserEvent("quick", "-1");
    await open(0);
    expect([seen.length, seen[0], seen[1], seen.at(-1)]).toEqual([16_385, -1, 5, 16_388]);
    expect(warnings).toEqual(['serf: the event "quick" was dropped, because too many events wait for a schema']);
  });

  test.each(["function", "signal"])(
    "a listener removed by its %s gets no pending event, and holds up none",
    async (how) => {
      const node = fakeNode();
      const { schema, open } = gatedSchema();
      const controller = new AbortController();
      const seen: unknown[] = [];
      const remove = defineEvent("slow", schema).on(node, (data) => seen.push(data), { signal: controller.signal });
      defineEvent<number>("quick").on(node, (data) => seen.push(data));
      for (const [index, name] of ["slow", "slow", "quick"].entries()) node.receiveUserEvent(name, `${index}`);
      await settle();
      if (how === "signal") controller.abort();
      else remove();
      await settle();
      expect(seen).toEqual([2]);
      await open(0);
      expect([seen, node.listenerCount("user")]).toEqual([[2], 1]);
    },
  );

  test("a signal that has fired adds no listener", () => {
    const node = fakeNode();
    defineEvent("e").on(node, () => undefined, { signal: AbortSignal.abort() });
    expect(node.listenerCount("user")).toBe(0);
  });
});
