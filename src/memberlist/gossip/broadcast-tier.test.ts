import { expect, test } from "vitest";
import { SeededRandom } from "../../simulator/seeded-random.ts";
import { BroadcastTier } from "./broadcast-tier.ts";

test("a tier of many chunks behaves like one sorted array, while it grows and while it empties", () => {
  const random = new SeededRandom(1);
  const tier = new BroadcastTier<{ bytes: number; id: number }>();
  const sorted: { bytes: number; id: number }[] = [];
  for (let id = 1; id <= 2_000; id++) {
    const entry = { bytes: 1 + random.below(20), id };
    tier.insert(entry);
    sorted.push(entry);
  }
  sorted.sort((a, b) => a.bytes - b.bytes || a.id - b.id);
  expect(tier.list()).toEqual(sorted);
  while (sorted.length > 0) {
    const [bytes, id] = [random.below(22), random.below(2_000)];
    const index = sorted.findLastIndex((one) => one.bytes < bytes || (one.bytes === bytes && one.id <= id));
    expect(tier.takeLastUpTo(bytes, id)).toBe(index < 0 ? undefined : sorted.splice(index, 1)[0]);
    expect(tier.takeFirst()).toBe(sorted.shift());
  }
  expect([tier.takeFirst(), tier.list()]).toEqual([undefined, []]);
});
