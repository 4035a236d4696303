import { expect, test } from "vitest";
import { whyTaken } from "./admission.ts";
import { Holds } from "./holds.ts";
import { newRecord } from "./run-records.ts";

const rival = { id: "a", name: "job", user: "ann", from: "ops", signer: "", nonce: "n", targets: 2 };
const hold = { ...rival, sinceMs: 0, blocks: true, takesOrder: true };
const claim = { id: "b", name: "job", concurrency: 1, sinceMs: 1_000, nowMs: 2_000 };

test("a rolling run's hold on a handler expires within 30 seconds unless it is renewed", () => {
  let nowMs = 0;
  const holds = new Holds(() => nowMs);
  holds.keep(hold);
  nowMs = 20_000;
  holds.keep(hold);
  nowMs = 40_000;
  expect(whyTaken(claim, [], holds.live())).toBe("held by the rolling run a of claimed:ann@ops");
  nowMs = 50_000;
  expect(whyTaken(claim, [], holds.live())).toBeUndefined();
});

test("a flood of unsigned holds does not evict a blocking hold on a handler", () => {
  const holds = new Holds(() => 0);
  holds.keep(hold);
  for (let id = 0; id < 1_000; id++) holds.keep({ ...hold, id: String(id), blocks: false });
  expect([holds.live(), holds.get("0")]).toEqual([[hold], undefined]);
});

test.each([
  ["before its hold lets it run", 900, 1, undefined],
  ["since its hold began has overtaken it", 1_500, 1, "overtaken by run a"],
  ["beside it is allowed by the concurrency", 1_500, 2, undefined],
  ["from before the clock was set back lets it run", 9_000, 1, undefined],
])("a run with a hold on a handler checks for rivals: another run %s", (_, scriptMs, concurrency, expected) => {
  expect(whyTaken({ ...claim, concurrency }, [{ ...newRecord(rival, 0), scriptMs }], [])).toBe(expected);
});
