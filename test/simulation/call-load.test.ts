/** Calls in bursts, at their limits and under overload, in a test cluster. */

import { expect, test } from "vitest";
import type { Metrics } from "../../src/index.ts";
import { CallQueue } from "../../src/serf/calls/call-queue.ts";
import { StartPace } from "../../src/serf/calls/start-pace.ts";
import type { SimulatedStream } from "../../src/simulator/simulated-stream.ts";
import { outcome, serveHang, setUp, times } from "./call-cluster.ts";

function countOf(results: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const result of results) counts[result] = (counts[result] ?? 0) + 1;
  return counts;
}

function recordMetrics() {
  const values: Record<string, number> = {};
  const add = (name: string, by = 1) => Object.assign(values, { [name]: (values[name] ?? 0) + by });
  const metrics: Metrics = {
    increment: add,
    sample: (name) => add(name),
    gauge: (name, value) => Object.assign(values, { [name]: value }),
  };
  const ofCalls = () =>
    Object.fromEntries(
      Object.entries(values).flatMap(([name, value]) =>
        name.startsWith("serf.calls.") ? [[name.slice(11), value]] : [],
      ),
    );
  return { metrics, ofCalls };
}

test("10,000 calls to one member can be in flight at once, and each runs once", async () => {
  const { a, b, sleep } = await setUp();
  let [running, runningMax] = [0, 0];
  b.serve("work", async ({ payload }) => {
    runningMax = Math.max(runningMax, ++running);
    await sleep(10_000);
    return payload;
  });
  const answers = await times(10_000, async (index) => Number(await a.call("b", "work", `${index}`)));
  expect([answers, running, runningMax]).toEqual([[...answers.keys()], 10_000, 10_000]);
});

test("call handlers that call each other do not deadlock", async () => {
  const { cluster } = await setUp(3);
  const { nodes } = cluster;
  for (const [at, node] of nodes.entries()) {
    const next = nodes[(at + 1) % 3]!.localMember.name;
    node.serve("hop", ({ payload }) => (payload[0] ? node.call(next, "hop", Uint8Array.of(payload[0] - 1)) : "end"));
  }
  expect(countOf(await times(900, (index) => outcome(nodes[index % 3]!.call("a", "hop", Uint8Array.of(5)))))).toEqual({
    end: 900,
  });
});

test.each(["requests", "answers"])("a small call overtakes large %s", async (large) => {
  const { a, b } = await setUp();
  const bytes = new Uint8Array(2_000_000);
  b.serve("large", () => (large === "answers" ? bytes : ""));
  b.serve("ping", () => "pong");
  const order: string[] = [];
  const calls = times(10, () =>
    a.call("b", "large", large === "requests" ? bytes : "").then(() => order.push("large")),
  );
  await a.call("b", "ping");
  await a.call("b", "ping");
  order.push("pings");
  await calls;
  expect(order[0]).toBe("pings");
});

test.each([
  ["callsMax", 10, 0, 10],
  ["servedCallsMax", 10, 0, 10],
  ["callsBytesMax", 100_000, 30_000, 3],
  ["servedBytesMax", 100_000, 30_000, 3],
])(
  "calls above %s fail as not sent with the name of the limit, and later calls work",
  async (option, limit, size, fit) => {
    const { a, b, sleep } = await setUp(2, { [option]: limit });
    let runs = 0;
    b.serve("work", () => sleep(1_000).then(() => void runs++));
    const call = () =>
      a
        .call("b", "work", new Uint8Array(size))
        .then(String, ({ code, message }) => `${code} ${message.includes(`${option} is ${limit}`)}`);
    for (const round of [1, 2]) {
      expect(countOf(await times(20, call))).toEqual({ "": fit, "CALL_NOT_SENT true": 20 - fit });
      expect(runs).toBe(round * fit);
    }
  },
);

test("a handler counts towards servedCallsMax until it returns, even after its caller has aborted", async () => {
  const { cluster, a, b, sleep } = await setUp(2, { servedCallsMax: 1 });
  b.serve("work", ({ payload }) => sleep(Number(payload)).then(() => "done"));
  const stop = new AbortController();
  void outcome(a.call("b", "work", "5000", { signal: stop.signal }));
  await cluster.advance(1_000);
  stop.abort();
  await cluster.advance(1_000);
  expect(await outcome(a.call("b", "work", "0"))).toBe("CALL_NOT_SENT");
  await cluster.advance(4_000);
  expect(await outcome(a.call("b", "work", "0"))).toBe("done");
});

test("a member that hangs or floods does not block the calls of other members", async () => {
  const { cluster, a, b } = await setUp(3, { callsMax: 100, servedCallsMax: 64 });
  const other = cluster.nodes[2]!;
  const signals = serveHang(b);
  for (const node of [b, other]) node.serve("ping", () => "pong");
  void times(1_000, () => outcome(a.call("b", "hang")));
  const toOther = outcome(a.call("n2", "ping"));
  await cluster.advance(1_000);
  expect([signals.length, await toOther, await outcome(other.call("b", "ping"))]).toEqual([60, "pong", "pong"]);
});

test("200 calls with large answers all succeed although their total size exceeds servedBytesMax", async () => {
  const { a, b } = await setUp(2, { servedBytesMax: 3_000_000 });
  const bytes = new Uint8Array(100_000);
  b.serve("read", () => bytes);
  expect(countOf(await times(200, () => a.call("b", "read").then(({ length }) => `${length}`)))).toEqual({
    100000: 200,
  });
});

test("at twice its capacity, a call server still answers in time at more than 80 % of that capacity", async () => {
  const { a, b, sleep } = await setUp(2, { servedCallsMax: 100 });
  b.serve("work", () => sleep(1_000).then(() => "done"));
  const results = await times(4_000, async (index) => {
    await sleep(5 * index);
    const stop = new AbortController();
    void sleep(1_500).then(() => stop.abort());
    return outcome(a.call("b", "work", "", { signal: stop.signal }));
  });
  expect(countOf(results.slice(2_000))["done"]).toBeGreaterThan(800);
});

test("at twice the CPU capacity, the call queue starts calls whose callers are still waiting", () => {
  let nowMs = 0;
  const queue = new CallQueue<number>({ monotonicMs: () => nowMs, wallMs: () => 0 });
  const places = new Map<number, ReturnType<typeof queue.add>>();
  const [patienceMs, workMs, lateMs] = [1_000, 2, 20];
  let inTime = 0;
  for (; nowMs < 30_000; nowMs++) {
    places.set(nowMs, queue.add(nowMs));
    // The cancellation needs some time, and so does the answer.
    const givenUp = places.get(nowMs - patienceMs - lateMs);
    if (givenUp !== undefined) queue.giveUp(givenUp);
    if (nowMs % workMs !== 0) continue;
    const madeMs = queue.take()!;
    places.delete(madeMs);
    if (nowMs + workMs + lateMs - madeMs <= patienceMs) inTime += 1;
  }
  expect(inTime / (30_000 / workMs)).toBeGreaterThan(0.9);
});

test("all callers are served even if they outnumber the channels that a member accepts", async () => {
  const { cluster, b, sleep } = await setUp(6);
  const { channels } = b["serf"].memberlist;
  const roomOf = channels.roomOf.bind(channels);
  channels.roomOf = (name: string) => roomOf(name) - 254;
  b.serve("work", () => sleep(100).then(() => "done"));
  let lateOnes = 3;
  const keepBusy = async (at: number) => {
    while (lateOnes > 0) await cluster.nodes[at]!.call("b", "work");
  };
  const busy = Promise.all([keepBusy(0), keepBusy(2)]);
  await sleep(1_000);
  const late = await times(3, (at) => outcome(cluster.nodes[3 + at]!.call("b", "work")).finally(() => lateOnes--));
  await busy;
  expect(late).toEqual(["done", "done", "done"]);
});

test("calls switch to a new connection soon after the old one stops responding", async () => {
  const { cluster, a, b } = await setUp();
  b.serve("ping", () => "pong");
  await a.call("b", "ping");
  for (const end of a["serf"].memberlist.channels["ends"]) (end["stream"] as SimulatedStream).silence();
  const lost = outcome(a.call("b", "ping"));
  await cluster.advance(2_000);
  const beganMs = cluster.network.nowMs;
  expect([await outcome(a.call("b", "ping")), cluster.network.nowMs - beganMs < 1_000]).toEqual(["pong", true]);
  expect(await lost).toBe("CALL_RESULT_UNKNOWN");
});

test("slow calls share one connection, and large calls open a second one", async () => {
  const { a, b, sleep } = await setUp();
  b.serve("slow", () => sleep(20_000));
  b.serve("read", () => new Uint8Array(100_000));
  const connections = () => a["serf"].memberlist.channels["ends"].size;
  const slow = times(5, (index) => sleep(2_000 * index).then(() => a.call("b", "slow")));
  await sleep(10_000);
  expect(connections()).toBe(1);
  for (const name of ["read", "read", "none", "read"]) await outcome(a.call("b", name));
  expect(connections()).toBe(2);
  await slow;
});

test("call handlers that block the event loop after an await are started in small batches", () => {
  const [due, clock] = [[] as (() => void)[], { nowMs: 0, monotonicMs: () => clock.nowMs, wallMs: () => 0 }];
  const pace = new StartPace(
    { clock, timers: { after: (_, fire) => ({ cancel: () => {}, at: due.push(fire) }) } },
    () => {},
  );
  const startsOfTurn = (workMs: number) => {
    let starts = 0;
    for (; pace.allowsStart(); starts++) pace.recordStart();
    clock.nowMs += 2 + starts * workMs;
    due.shift()!();
    return starts;
  };
  expect([0, 0, 0, 5, 5, 5].map(startsOfTurn)).toEqual([32, 64, 96, 128, 32, 32]);
});

test("the call metrics count each outcome, and their gauges return to zero", async () => {
  const { metrics, ofCalls } = recordMetrics();
  const { cluster, a, b, sleep } = await setUp(2, { metrics, servedCallsMax: 3 });
  b.serve("work", async ({ payload }) => {
    await sleep(5_000);
    if (payload.length > 0) throw new Error("no");
  });
  const stop = new AbortController();
  const calls = Promise.allSettled([
    a.call("b", "work"),
    a.call("b", "work", "fail"),
    a.call("b", "work", "", { signal: stop.signal }),
    a.call("b", "work"),
  ]);
  await cluster.advance(2_000);
  expect(ofCalls()).toMatchObject({ open: 3, serving: 3 });
  stop.abort();
  await calls;
  await cluster.advance(2_000);
  const each = { duration: 1, failed: 1, givenUp: 1, notSent: 1, refused: 1 };
  expect(ofCalls()).toEqual({ ...each, made: 4, served: 3, open: 0, serving: 0 });
});
