import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { createLogger } from "../../src/index.ts";
import { outcome, setUp, times } from "./call-cluster.ts";

function priceOfOrder(): string {
  return JSON.parse("{}").item.price;
}

async function setUpWithLog() {
  const lines: string[] = [];
  return { lines, ...(await setUp(2, { logger: createLogger("ERR", (_level, line) => lines.push(line)) })) };
}

test("a bug in the handler of a call, a stream or a query leaves its stack in the server's log", async () => {
  const { a, b, lines } = await setUpWithLog();
  b.serve("total", priceOfOrder);
  b.serveStream("total", priceOfOrder);
  b.answer("total", priceOfOrder);
  await expect(a.call("b", "total")).rejects.not.toThrow("priceOfOrder");
  await outcome(a.openStream("b", "total").then(text));
  await a.ask("total").ended;
  expect(lines).toEqual(
    ["call", "stream", "query"].map((kind) => expect.stringMatching(`${kind} "total".*TypeError.* at priceOfOrder`)),
  );
});

test.each([
  ["has no message", new AggregateError([new Error("refused")]), "AggregateError: refused", "refused"],
  ["has a cause", new TypeError("fetch failed", { cause: new Error("refused") }), "failed: refused", "fetch failed"],
])("if a handler's error %s, the log has the reason, and the caller only a message", async (_, error, logged, sent) => {
  const lines: string[] = [];
  const { a, b } = await setUp(2, { logger: createLogger("WARN", (_level, line) => lines.push(line)) });
  const fail = () => Promise.reject(error);
  b.serve("total", fail);
  b.serveStream("total", fail);
  b.answer("total", fail);
  await expect(a.call("b", "total")).rejects.toMatchObject({ cause: { message: sent } });
  await expect(a.openStream("b", "total").then(text)).rejects.toThrow(new RegExp(`: ${sent}$`));
  await a.ask("total").ended;
  expect(lines).toEqual([
    expect.stringMatching(`call "total".*${logged} at `),
    expect.stringMatching(`stream "total".*${logged} at `),
    expect.stringMatching(/unhandled stream error: .*refused$/),
    expect.stringMatching(/failed to answer query total: .*refused$/),
    expect.stringMatching(`query "total".*${logged} at `),
  ]);
});

test("a frequent error of a handler neither fills the log nor hides its bug", async () => {
  const { a, b, lines } = await setUpWithLog();
  b.serve("total", ({ payload }) => {
    if (payload.length > 0) throw new Error(`no order ${payload}`);
    return priceOfOrder();
  });
  await times(100, (index) => outcome(a.call("b", "total", `${index}`)));
  await outcome(a.call("b", "total"));
  expect(lines).toEqual([expect.stringContaining("no order"), expect.stringContaining("priceOfOrder")]);
});

test("a handler that ends because its caller has given up logs no error", async () => {
  const { cluster, a, b, lines } = await setUpWithLog();
  b.serve(
    "wait",
    ({ signal }) => new Promise((_, fail) => signal.addEventListener("abort", () => fail(signal.reason))),
  );
  b.serveStream("read", ({ stream }) => text(stream));
  const giveUp = new AbortController();
  void outcome(a.call("b", "wait", "", { signal: giveUp.signal }));
  await a.openStream("b", "read", { signal: giveUp.signal });
  await cluster.advance(1_000);
  giveUp.abort();
  await cluster.advance(1_000);
  expect(lines).toEqual([]);
});
