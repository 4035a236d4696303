import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../simulator/seeded-random.ts";
import { chooseRows, shuffle } from "./random-choice.ts";

const everybody = (): boolean => true;

describe("choosing members at random", () => {
  test.each([
    [0, 3],
    [1, 3],
    [2, 3],
    [3, 3],
    [9, 3],
    [10, 3],
    [1_000, 3],
    [5, 0],
  ])("a random choice from %i members returns %i distinct ones, or all if there are fewer", (rowCount, count) => {
    const random = new SeededRandom(1);
    for (let i = 0; i < 50; i++) {
      const chosen = chooseRows(count, rowCount, random, everybody);
      expect(chosen).toHaveLength(Math.min(count, rowCount));
      expect(new Set(chosen).size).toBe(chosen.length);
      expect(chosen.every((row) => row >= 0 && row < rowCount)).toBe(true);
    }
  });

  test.each([1, 2, 3, 12, 1_000])("a random choice finds the only eligible member among %i", (rowCount) => {
    const random = new SeededRandom(2);
    const last = rowCount - 1;
    expect(chooseRows(3, rowCount, random, (row) => row === last)).toEqual([last]);
    expect(chooseRows(3, rowCount, random, () => false)).toEqual([]);
  });

  test.each([4, 40])("a random choice among %i members is uniform over the eligible half", (rowCount) => {
    const random = new SeededRandom(3);
    const draws = 4_000;
    const counts = new Array<number>(rowCount).fill(0);
    for (let i = 0; i < draws; i++) {
      for (const row of chooseRows(2, rowCount, random, (candidate) => candidate % 2 === 0)) counts[row]! += 1;
    }
    const expected = (2 * draws) / (rowCount / 2);
    for (const [row, count] of counts.entries()) {
      const deviation = Math.abs(count - (row % 2 === 0 ? expected : 0));
      expect(deviation).toBeLessThanOrEqual(row % 2 === 0 ? 5 * Math.sqrt(expected) : 0);
    }
  });
});

test("a shuffle keeps the values, and every order is about as likely", () => {
  const random = new SeededRandom(4);
  const orders = new Map<string, number>();
  for (let i = 0; i < 6_000; i++) {
    const values = [1, 2, 3];
    shuffle(values, random);
    orders.set(values.join(""), (orders.get(values.join("")) ?? 0) + 1);
  }
  expect([...orders.keys()].sort()).toEqual(["123", "132", "213", "231", "312", "321"]);
  for (const count of orders.values()) expect(Math.abs(count - 1_000)).toBeLessThan(150);
});

test("a choice among many rows looks only at a few", () => {
  let looks = 0;
  expect(chooseRows(3, 10_000, new SeededRandom(1), () => ++looks > 0)).toHaveLength(3);
  expect(looks).toBe(3);
});
