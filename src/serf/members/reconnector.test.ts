import { describe, expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { decideReconnect } from "./reconnector.ts";

describe("reconnecting", () => {
  const { random } = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
  const failed = ["a", "b", "c"].map((name) => serfMember(name, { status: "failed" }));

  test("the reconnector picks no member if none has failed", () => {
    expect(decideReconnect([], 5, random)).toBeUndefined();
  });

  test("the reconnector always picks a member if at least as many members have failed as are alive", () => {
    for (let round = 0; round < 100; round++) {
      expect(decideReconnect(failed, 3, random)).toBeDefined();
      expect(decideReconnect(failed, 0, random)).toBeDefined();
    }
  });

  test("the reconnector tries with probability failed / alive, and picks each failed member equally often", () => {
    const tries = new Map<string, number>();
    for (let round = 0; round < 30_000; round++) {
      const name = decideReconnect(failed, 30, random)?.name ?? "nobody";
      tries.set(name, (tries.get(name) ?? 0) + 1);
    }
    for (const name of ["a", "b", "c"]) expect(Math.abs((tries.get(name) ?? 0) - 1000)).toBeLessThan(150);
  });

  test("if most members have failed, the latest gets a third of the tries, and the oldest a third of an even share", () => {
    const many = Array.from({ length: 100 }, (_, index) => serfMember(`${index}`, { status: "failed" }));
    const tries = Array<number>(many.length).fill(0);
    for (let round = 0; round < 90_000; round++) tries[Number(decideReconnect(many, 5, random)!.name)]! += 1;
    expect(tries[0]).toBeGreaterThan(29_500);
    expect(tries[1]).toBeGreaterThan(9_500);
    expect(Math.min(...tries)).toBeGreaterThan(250);
  });
});
