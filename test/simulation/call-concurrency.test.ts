/** The option `concurrency` of `serve`, in a test cluster. */

import { expect, onTestFinished, test } from "vitest";
import type { CreateSerfOptions } from "../../src/index.ts";
import { createFakeNode } from "../../src/testing/index.ts";
import { outcome, setUp, times } from "./call-cluster.ts";

/** The node b serves "work", which takes a second, and fails for the payload "fail". */
async function setUpWork(concurrency: number, options?: CreateSerfOptions) {
  const { cluster, a, b, sleep } = await setUp(3, options);
  const seen = { started: [] as string[], running: 0, runningMax: 0 };
  const work = async (payload: string) => {
    seen.started.push(payload);
    seen.runningMax = Math.max(seen.runningMax, ++seen.running);
    await sleep(1_000);
    seen.running -= 1;
    if (payload === "fail") throw new Error("no");
    return "done";
  };
  const remove = b.serve("work", ({ payload }) => work(String(payload)), { concurrency });
  const call = (payload: unknown, signal?: AbortSignal) => outcome(a.call("b", "work", `${payload}`, { signal }));
  return { cluster, a, b, seen, remove, call };
}

test("500 calls to a handler with a concurrency of 32 all succeed, and start in order", async () => {
  const { seen, call } = await setUpWork(32);
  const answers = await times(500, call);
  expect([answers, seen.runningMax]).toEqual([Array(500).fill("done"), 32]);
  expect(seen.started.map(Number)).toEqual([...answers.keys()]);
});

test("all callers share the concurrency, and their calls start in the order of arrival", async () => {
  const { cluster, seen } = await setUpWork(1);
  const calls: Promise<unknown>[] = [];
  for (const at of [0, 0, 0, 2, 1, 2, 0]) {
    calls.push(cluster.nodes[at]!.call("b", "work", `${calls.length}`));
    await cluster.advance(100);
  }
  await Promise.all(calls);
  expect([seen.started.join(""), seen.runningMax]).toEqual(["0123456", 1]);
});

test("calls that are given up keep their place if they run, and are dropped if they wait", async () => {
  const { cluster, seen, call } = await setUpWork(1);
  const stop = new AbortController();
  const calls = [call("running", stop.signal), call("dropped", stop.signal), call("fail")];
  await cluster.advance(900);
  stop.abort({ code: "mine" });
  expect(await Promise.all([...calls, call("last")])).toEqual(["mine", "mine", "CALL_FAILED", "done"]);
  expect([seen.started, seen.runningMax]).toEqual([["running", "fail", "last"], 1]);
});

test("the waiting calls of a caller that shuts down are dropped", async () => {
  const { cluster, a, b, seen, call } = await setUpWork(1);
  void times(5, call);
  await cluster.advance(100);
  await a.shutdown();
  await b.call("b", "work", "own");
  expect(seen.started).toEqual(["0", "own"]);
});

test("a node that leaves finishes its running calls, and refuses the waiting ones as not sent", async () => {
  const { cluster, b, seen, call } = await setUpWork(2);
  const calls = times(100, call);
  await cluster.advance(100);
  await b.leave();
  const answers = await calls;
  expect(answers).toEqual(answers.map((_, index) => (index < seen.started.length ? "done" : "CALL_NOT_SENT")));
  expect(answers.at(-1)).toBe("CALL_NOT_SENT");
});

test("waiting calls count against servedCallsMax", async () => {
  const { seen, call } = await setUpWork(1, { servedCallsMax: 3 });
  expect([await times(4, call), seen.runningMax]).toEqual([["done", "done", "done", "CALL_NOT_SENT"], 1]);
});

test("waiting calls delay no other handler, and fail when their own is removed", async () => {
  const { a, b, seen, remove, call } = await setUpWork(1);
  b.serve("remove", remove);
  const [first, second] = [call(0), call(1)];
  await a.call("b", "remove");
  expect([await second, seen.running, await first]).toEqual(["NOT_SUPPORTED", 1, "done"]);
});

test("waiting calls do not start faster than their large answers leave", async () => {
  const { a, b } = await setUp(2, { servedBytesMax: 4_000_000 });
  b.serve("read", async () => new Uint8Array(500_000), { concurrency: 2 });
  expect(await times(20, async () => (await a.call("b", "read")).length)).toEqual(Array(20).fill(500_000));
});

test("serve refuses invalid options, and leaves the name free", async () => {
  const { b } = await setUp();
  const values = [0, -1, 1.5, Number.NaN, "32", null].map((concurrency) => ({ concurrency }));
  for (const options of [...values, { concurency: 1 }, 32, null])
    expect(() => b.serve("work", () => {}, options as never)).toThrow(
      expect.objectContaining({ code: "INVALID_OPTION" }),
    );
  for (const concurrency of [undefined, Number.POSITIVE_INFINITY]) b.serve("work", () => {}, { concurrency })();
});

test("a fake node applies the concurrency to the calls that it receives", async () => {
  const node = createFakeNode({ members: [{ name: "db" }], call: () => "" });
  onTestFinished(() => node.shutdown());
  const steps: string[] = [];
  const work = async ({ sourceNode }: { sourceNode: string }) => {
    steps.push(sourceNode);
    await node.call("db", "insert");
    steps.push(sourceNode);
  };
  node.serve("work", work, { concurrency: 1 });
  await times(3, (index) => node.receiveCall("work", "", `${index}`));
  expect(steps.join("")).toBe("001122");
});
