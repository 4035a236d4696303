/** Calls of the library, in a test cluster. */

import { AsyncLocalStorage } from "node:async_hooks";
import { randomBytes } from "node:crypto";
import { getEventListeners } from "node:events";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { createFakeNode } from "../../src/testing/index.ts";
import { outcome, serveHang, setUp, times } from "./call-cluster.ts";

test("a call reaches another member or the node itself, also under the name of an internal service", async () => {
  const { a, b } = await setUp();
  for (const name of ["call", "packets", "größe"]) {
    b.serveStream(name, () => {});
    b.serve(name, async ({ payload, sourceNode }) => `${payload} ${sourceNode}`);
    expect([await a.call("b", name, "from"), await b.call("b", name)]).toEqual([
      Buffer.from("from a"),
      Buffer.from(" b"),
    ]);
  }
});

test("a call carries up to 16 MiB in each direction, and rejects one byte more", async () => {
  const { a, b } = await setUp();
  const bytes = randomBytes(16 * 1024 * 1024 + 1);
  b.serve("echo", ({ payload }) => (payload.length > 0 ? payload : bytes));
  expect((await a.call("b", "echo", bytes.subarray(1))).equals(bytes.subarray(1))).toBe(true);
  expect(await outcome(a.call("b", "echo", bytes))).toBe("CALL_TOO_LARGE");
  await expect(a.call("b", "echo")).rejects.toThrow("the answer has 16777217 bytes");
});

test("the error code of a call shows whether its handler may have run", async () => {
  const { cluster, a, b } = await setUp();
  expect(await outcome(a.call("b", "fail"))).toBe("NOT_SUPPORTED");
  const remove = b.serve("fail", () => Promise.reject(new Error("disk full")));
  await expect(a.call("b", "fail")).rejects.toMatchObject({
    code: "CALL_FAILED",
    message: 'the call "fail" to b failed: disk full',
  });
  remove();
  expect(await outcome(a.call("b", "fail"))).toBe("NOT_SUPPORTED");
  expect(await outcome(a.call("c", "fail"))).toBe("UNKNOWN_MEMBER");

  const signals = serveHang(b);
  const running = outcome(a.call("b", "hang"));
  await cluster.until(() => signals.length === 1);
  cluster.partition([b]);
  const inPart = outcome(a.call("b", "hang", new Uint8Array(1_000_000)));
  expect([await running, await inPart]).toEqual(["CALL_RESULT_UNKNOWN", "CALL_NOT_SENT"]);
  await cluster.until(() => signals.every(({ aborted }) => aborted), { limitMs: 15_000 });
});

test.each(["ENOSPC", 11000, undefined])(
  "the caller gets the code of a handler's error (%s) in the error's cause",
  async (code) => {
    const { a, b } = await setUp();
    b.serve("fail", () => Promise.reject(Object.assign(new Error("disk full"), { code })));
    const error = await a.call("b", "fail").catch((thrown) => thrown);
    expect([error.code, error.cause.code, error.cause.message]).toEqual(["CALL_FAILED", code, "disk full"]);
  },
);

test("an abort signal or a shutdown ends both running and unsent calls", async () => {
  const { cluster, a, b } = await setUp();
  const signals = serveHang(b);
  const controllers = Array.from({ length: 3 }, () => new AbortController());
  const calls = times(3, (index) => outcome(a.call("b", "hang", "", { signal: controllers[index]!.signal })));
  controllers[2]!.abort({ code: "mine" });
  await cluster.until(() => signals.length === 2);
  controllers[0]!.abort({ code: "mine" });
  await cluster.advance(1_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  const unsent = outcome(a.call("b", "hang"));
  await a.shutdown();
  expect([...(await calls), await unsent]).toEqual(["mine", "CALL_RESULT_UNKNOWN", "mine", "CALL_NOT_SENT"]);
  expect(await outcome(a.call("b", "hang"))).toBe("NOT_RUNNING");
});

test("many calls with one abort signal add a single listener to it, and remove it at the end", async () => {
  const { a, b } = await setUp();
  b.serve("ping", () => "pong");
  const { signal } = new AbortController();
  const calls = times(100, () => a.call("b", "ping", "", { signal }));
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  await calls;
  expect(getEventListeners(signal, "abort")).toHaveLength(0);
});

test("no handler or listener sees another request's AsyncLocalStorage store, and callers keep their own", async () => {
  const tenant = new AsyncLocalStorage<string>();
  const { cluster, a, b } = await tenant.run("program", () => setUp());
  const seen = new Set<string>();
  const note = (where: string) => {
    seen.add(`${where} ${tenant.getStore()}`);
    tenant.enterWith("another handler");
  };
  for (const node of [a, b]) {
    node.serve("call", () => note("call"));
    node.serve("hang", ({ signal }) => new Promise(() => signal.addEventListener("abort", () => note("abort"))));
    node.serveStream(
      "stream",
      ({ stream }) => void stream.on("data", () => note("data")).on("end", () => stream.end()),
    );
    node.answer("query", () => void note("query"));
    node.on("user", () => note("event"));
  }
  await times(6, (index) =>
    tenant.run(`tenant ${index}`, async () => {
      const [member, stop] = ["ab"[index % 2]!, new AbortController()];
      void outcome(a.call(member, "hang", "", { signal: stop.signal }));
      await Promise.all([a.call(member, "call"), a.userEvent(`${index}`), a.ask("query").ended]);
      stop.abort();
      const stream = await a.openStream(member, "stream");
      await new Promise((resolve) =>
        stream.end("x").on("close", () => resolve(seen.add(`${tenant.getStore() === `tenant ${index}`}`))),
      );
    }),
  );
  await cluster.advance(1_000);
  expect([...seen].sort()).toEqual([
    ...["abort", "call", "data", "event", "query"].map((it) => `${it} program`),
    "true",
  ]);
});

test("a burst from many callers loses no call and crowds out no other connection", async () => {
  const counted = new Set<string>();
  const metrics = { increment: (name: string) => void counted.add(name), gauge() {}, sample() {} };
  const { cluster, b } = await setUp(20, { metrics, memberlist: {} });
  b.serve("ping", () => "pong");
  const results = await times(640, (index) => outcome(cluster.nodes[index % 20]!.call("b", "ping")));
  expect([...new Set(results), ...[...counted].filter((name) => name.includes("rejected"))]).toEqual(["pong"]);
});

test("members that hang do not hold up a call to another one", async () => {
  const { cluster, a, b } = await setUp(11);
  for (const node of cluster.nodes.slice(2)) {
    serveHang(node);
    void times(32, () => outcome(a.call(node.localMember.name, "hang")));
  }
  await cluster.advance(1_000);
  b.serve("ping", () => "pong");
  expect(await outcome(a.call("b", "ping"))).toBe("pong");
});

test("with broken connections and a crash, no call runs twice and each reported outcome is accurate", async () => {
  const seen = new Set<string>();
  for (const seed of [1, 2, 3]) {
    const { cluster, a, b, sleep } = await setUp(2, {}, seed);
    const runs: number[] = Array(150).fill(0);
    b.serve("work", ({ payload }) => void runs[Number(payload)]!++);
    cluster.network.setConditions({ streamBreaks: 0.5, streamLoss: 0.05, loss: 0.05 });
    cluster.network.after(6_000, () => cluster.crash(b));
    await times(150, async (index) => {
      await sleep(50 * index);
      const result = await outcome(a.call("b", "work", `${index}`.padEnd(500)));
      await sleep(40_000);
      expect({ "": [1], CALL_NOT_SENT: [0], CALL_RESULT_UNKNOWN: [0, 1] }[result]).toContain(runs[index]);
      seen.add(result);
    });
    await cluster.close();
  }
  expect(seen.size).toBe(3);
});

test.each(["a", "b"] as const)("when %s leaves, calls from a to b can finish for a limited time", async (leaver) => {
  const { a, b, sleep } = await setUp();
  b.serve("sleep", ({ payload }) => sleep(Number(payload)).then(() => "done"));
  const calls = ["5000", "60000"].map((ms) => outcome(a.call("b", "sleep", ms)));
  await { a, b }[leaver].leave();
  expect(await Promise.all(calls)).toEqual(["done", "CALL_RESULT_UNKNOWN"]);
});

test("a call made right after a node starts waits for the join", async () => {
  const { cluster, b } = await setUp(2, { memberlist: {} });
  b.serve("ping", () => "pong");
  const late = await cluster.createSerf({ join: cluster.addresses });
  expect(await outcome(late.call("b", "ping"))).toBe("pong");
});

test("a fake node can call its mock members and receive calls from them", async () => {
  const node = createFakeNode({
    members: [{ name: "db" }, { name: "old", status: "failed" }],
    call: (member, name, payload) => `${member} ${name} ${payload}`,
    openStream: (member, name, stream) => stream.end(`${member} ${name}`),
  });
  onTestFinished(() => node.shutdown());
  node.serve("who", ({ sourceNode }) => sourceNode);
  expect(await Promise.all(["db", "old", "none", "self"].map((name) => outcome(node.call(name, "who", "x"))))).toEqual([
    "db who x",
    "CALL_NOT_SENT",
    "UNKNOWN_MEMBER",
    "self",
  ]);
  expect(await node.receiveCall("who", "", "db")).toBe("db");
  expect(await text(await node.openStream("db", "dump"))).toBe("db dump");
});

test("a node lists the instances of a service with their port, health and availability", () => {
  const tags = { "svc.api": "9000:up", "svc.db": "5432" };
  const node = createFakeNode({
    members: [
      { name: "y", tags: { ...tags, "serf.maint": "disk" } },
      { name: "x", tags },
    ],
  });
  onTestFinished(() => node.shutdown());
  expect(node.services("API")).toMatchObject([
    { service: "api", node: "x", port: 9000, health: "up", available: true, reason: "" },
    { service: "api", node: "y", port: 9000, health: "maintenance", available: false, reason: "disk" },
  ]);
  expect([node.services().length, node.services("none")]).toEqual([4, []]);
});
