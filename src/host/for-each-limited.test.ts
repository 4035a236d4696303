import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { forEachLimited } from "./for-each-limited.ts";

test("each item is taken once and in order, with no more calls under way than the limit", async () => {
  const begun: string[] = [];
  let [open, openMax] = [0, 0];
  await forEachLimited([..."abcde"], 2, async (item, index) => {
    begun.push(`${item}${index}`);
    openMax = Math.max(openMax, ++open);
    await nextTurn();
    open -= 1;
  });
  expect([begun.join(" "), openMax, open]).toEqual(["a0 b1 c2 d3 e4", 2, 0]);
});

test("a failure is thrown only when the other calls have ended", async () => {
  const ended: string[] = [];
  const all = forEachLimited([..."abc"], 2, async (item) => {
    if (item === "a") throw new Error("a has failed");
    await nextTurn();
    ended.push(item);
  });
  await expect(all).rejects.toThrow("a has failed");
  expect(ended).toEqual(["b", "c"]);
});
