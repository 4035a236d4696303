/** Calls and streams of the library, in a test cluster. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { expect, onTestFinished, test } from "vitest";
import type { CreateSerfOptions, MemberStream, SerfError, SerfNode } from "../../src/index.ts";
import { createFakeNode, createTestCluster } from "../../src/testing/index.ts";

async function setUp(count = 2, options: CreateSerfOptions = {}, seed = 1) {
  const memberlist = { keys: [new Uint8Array(16)] };
  const nodes = Array.from({ length: count }, (_, index) => ({
    nodeName: "ab"[index] ?? `n${index}`,
    memberlist,
    ...options,
  }));
  const cluster = await createTestCluster({ nodes, seed });
  onTestFinished(() => cluster.close());
  const sleep = (ms: number) => new Promise<void>((resolve) => cluster.network.after(ms, resolve));
  return { cluster, a: cluster.nodes[0]!, b: cluster.nodes[1]!, sleep };
}

const outcome = (work: Promise<unknown>) => work.then(String, (error: SerfError) => error.code);
const times = <T>(length: number, make: (index: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, index) => make(index)));

/** Serves "hang", which never answers. Returns the signals of its calls. */
function serveHang(node: SerfNode): AbortSignal[] {
  const signals: AbortSignal[] = [];
  node.serve("hang", ({ signal }) => new Promise<void>(() => signals.push(signal)));
  return signals;
}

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

test("a call carries 16 MiB each way, and not a byte more", async () => {
  const { a, b } = await setUp();
  const bytes = randomBytes(16 * 1024 * 1024 + 1);
  b.serve("echo", ({ payload }) => (payload.length > 0 ? payload : bytes));
  expect((await a.call("b", "echo", bytes.subarray(1))).equals(bytes.subarray(1))).toBe(true);
  expect(await outcome(a.call("b", "echo", bytes))).toBe("CALL_TOO_LARGE");
  await expect(a.call("b", "echo")).rejects.toThrow("the answer has 16777217 bytes");
});

test("the error of a call says whether its handler can have run", async () => {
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
  const calls = times(34, () => outcome(a.call("b", "hang")));
  await cluster.until(() => signals.length === 32);
  cluster.partition([b]);
  expect(await calls).toEqual([...Array(32).fill("CALL_RESULT_UNKNOWN"), "CALL_NOT_SENT", "CALL_NOT_SENT"]);
  await cluster.until(() => signals.every(({ aborted }) => aborted), { limitMs: 15_000 });
});

test("a signal ends running and waiting calls, and a shutdown does too", async () => {
  const { cluster, a, b } = await setUp();
  const signals = serveHang(b);
  const controllers = Array.from({ length: 35 }, () => new AbortController());
  const calls = times(35, (index) => outcome(a.call("b", "hang", "", { signal: controllers[index]!.signal })));
  await cluster.until(() => signals.length === 32);
  for (const index of [32, 0]) controllers[index]!.abort({ code: "mine" });
  await cluster.advance(1_000);
  expect([signals.length, signals.filter(({ aborted }) => aborted).length]).toEqual([33, 1]);
  await a.shutdown();
  expect((await calls).slice(31)).toEqual(["CALL_RESULT_UNKNOWN", "mine", "CALL_RESULT_UNKNOWN", "CALL_NOT_SENT"]);
  expect(await outcome(a.call("b", "hang"))).toBe("NOT_RUNNING");
});

test("calls beyond the limit of a member wait their turn, and each runs once", async () => {
  const { cluster, b, sleep } = await setUp(6);
  let [runs, running, runningMax] = [0, 0, 0];
  b.serve("work", async ({ payload }) => {
    runs++;
    runningMax = Math.max(runningMax, ++running);
    await sleep(100);
    running--;
    return payload;
  });
  const answers = await times(600, async (index) =>
    Number(await cluster.nodes[index % 6]!.call("b", "work", `${index}`)),
  );
  expect([answers, runs, runningMax]).toEqual([[...answers.keys()], 600, 128]);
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

test("under broken connections and a crash no call runs twice, and each result is true", async () => {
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

test("a call right after the start waits for the join", async () => {
  const { cluster, b } = await setUp(2, { memberlist: {} });
  b.serve("ping", () => "pong");
  const late = await cluster.createSerf({ join: cluster.addresses });
  expect(await outcome(late.call("b", "ping"))).toBe("pong");
});

test("later changes to a buffer do not change what a call or a stream carries", async () => {
  const { a, b } = await setUp();
  const bytes = Buffer.from("aa");
  b.serve("echo", ({ payload }) => payload);
  b.serveStream("echo", ({ stream }) => pipeline(stream, stream));
  const answer = a.call("b", "echo", bytes);
  bytes.fill("b");
  const stream = await a.openStream("b", "echo");
  stream.write(bytes);
  stream.cork();
  stream.write(bytes.fill("c"));
  stream.end(bytes.fill("d"));
  bytes.fill("e");
  expect([`${await answer}`, await text(stream)]).toEqual(["aa", "bbccdd"]);
});

test("a pipeline waits for a slow reader, and ends when the reader has everything", async () => {
  const { cluster, a, b } = await setUp();
  const accepted = new Promise<MemberStream>((resolve) => b.serveStream("file", ({ stream }) => resolve(stream)));
  const chunks: Buffer[] = [];
  function* produce() {
    while (chunks.length < 60) yield chunks[chunks.push(randomBytes(100_000)) - 1]!;
  }
  const sent = pipeline(produce, await a.openStream("b", "file"));
  await cluster.advance(60_000);
  expect(chunks.length).toBeLessThan(20);
  expect((await buffer(await accepted)).equals(Buffer.concat(chunks))).toBe(true);
  await sent;
  expect(chunks.length).toBe(60);
});

test("an upload fails if its handler fails after the last byte", async () => {
  const { a, b, sleep } = await setUp();
  b.serveStream("file", async ({ stream }) => {
    await text(stream);
    await sleep(1_000);
    throw new Error("disk full");
  });
  await expect(pipeline(Readable.from(["x"]), await a.openStream("b", "file"))).rejects.toThrow(
    'the stream "file" to b failed: disk full',
  );
});

test("the opener gets the error that a handler throws while it reads", async () => {
  const { a, b } = await setUp();
  b.serveStream("file", async ({ stream }) => {
    for await (const chunk of stream) throw new Error(`cannot store ${chunk}`);
  });
  await expect(pipeline(["x"], await a.openStream("b", "file"))).rejects.toThrow("cannot store x");
});

test("uploads, downloads and answers close both ends without an error", async () => {
  const { a, b } = await setUp();
  const closed: Promise<unknown>[] = [];
  const watch = (stream: MemberStream) => {
    closed.push(once(stream, "close"));
    return stream;
  };
  const large = "x".repeat(2_000_000);
  b.serveStream("up", ({ stream }) => text(watch(stream)));
  b.serveStream("down", ({ stream }) => pipeline(Readable.from([large]), watch(stream)));
  b.serveStream("both", async ({ stream }) => pipeline(Readable.from([await text(watch(stream))]), stream));
  for (let i = 0; i < 130; i++) await pipeline(Readable.from(["x"]), watch(await a.openStream("b", "up")));
  expect((await text(watch(await a.openStream("b", "down")))).length).toBe(large.length);
  const both = watch(await a.openStream("b", "both"));
  await pipeline(Readable.from([large]), both);
  expect((await text(both)).length).toBe(large.length);
  await Promise.all(closed);
});

test("a stream that is cut off fails, and does not seem to end", async () => {
  const { cluster, a, b } = await setUp();
  expect(await outcome(a.openStream("b", "half"))).toBe("NOT_SUPPORTED");
  b.serveStream("half", ({ stream }) => stream.write("half"));
  const controller = new AbortController();
  const aborted = outcome(text(await a.openStream("b", "half", { signal: controller.signal })));
  const read = outcome(text(await a.openStream("b", "half")));
  controller.abort({ code: "mine" });
  await cluster.advance(100);
  cluster.crash(b);
  expect([await aborted, await read]).toEqual(["mine", "CALL_RESULT_UNKNOWN"]);
});

test("a fake node calls the members of the test, and receives their calls", async () => {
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
