import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../simulator/seeded-random.ts";
import { ProbeOrder } from "./probe-order.ts";

const everybody = (): boolean => true;

describe("the probe order", () => {
  function orderOf(ids: readonly number[], seed = 5): { order: ProbeOrder; remaining: () => number[] } {
    const order = new ProbeOrder(new SeededRandom(seed));
    for (const id of ids) order.insert(id);
    return { order, remaining: () => [...ids] };
  }

  test("the probe order visits every member once per round, and is shuffled for the next round", () => {
    const ids = [10, 11, 12, 13, 14, 15, 16, 17];
    const { order, remaining } = orderOf(ids);
    const rounds = [0, 1, 2].map(() => ids.map(() => order.next(everybody, remaining)));
    for (const round of rounds) expect(round.toSorted()).toEqual(ids);
    expect(new Set(rounds.map((round) => round.join())).size).toBe(3);
  });

  test("the probe order has no target in an empty or single-node cluster", () => {
    for (const ids of [[], [7]]) {
      const { order, remaining } = orderOf(ids);
      for (let i = 0; i < 5; i++) expect(order.next((id) => id !== 7, remaining)).toBeUndefined();
    }
  });

  test("the probe order always picks the other node in a cluster of two", () => {
    const { order, remaining } = orderOf([7, 8]);
    for (let i = 0; i < 20; i++) expect(order.next((id) => id !== 7, remaining)).toBe(8);
  });

  test("the probe order has no target while no member is eligible, and picks one that returns", () => {
    const { order, remaining } = orderOf([1, 2, 3, 4]);
    for (let i = 0; i < 5; i++) expect(order.next(() => false, remaining)).toBeUndefined();
    expect(order.next((id) => id === 3, remaining)).toBe(3);
  });

  test("the probe order drops removed members only at the end of a round", () => {
    const order = new ProbeOrder(new SeededRandom(6));
    for (const id of [1, 2, 3]) order.insert(id);
    let asked = 0;
    const remaining = (): number[] => {
      asked += 1;
      return [2, 3];
    };
    for (let i = 0; i < 3; i++) order.next(everybody, remaining);
    expect([asked, order.length]).toEqual([0, 3]);
    expect([order.next(everybody, remaining), order.next(everybody, remaining)].toSorted()).toEqual([2, 3]);
    expect([asked, order.length]).toEqual([1, 2]);
  });

  test("the probe order inserts new members at random positions", () => {
    const places = new Set<number>();
    for (let seed = 0; seed < 200; seed++) {
      const { order, remaining } = orderOf([1, 2, 3, 4, 5], seed);
      order.insert(9);
      for (let place = 0; place < 6; place++) if (order.next(everybody, remaining) === 9) places.add(place);
    }
    expect([...places].sort()).toEqual([0, 1, 2, 3, 4]);
  });
});
