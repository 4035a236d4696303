import { describe, expect, test } from "vitest";
import { LamportClock } from "./lamport-clock.ts";

describe("the Lamport clock", () => {
  test("the Lamport clock starts at 1", () => {
    expect(new LamportClock().time).toBe(1);
  });

  test("the Lamport clock advances by one when it witnesses its own time", () => {
    const clock = new LamportClock();
    clock.witness(clock.time);
    clock.witness(clock.time);
    expect(clock.time).toBe(3);
  });

  test("the Lamport clock moves past every time that it witnesses, and ignores older times", () => {
    const clock = new LamportClock();
    clock.witness(41);
    expect(clock.time).toBe(42);
    clock.witness(41);
    clock.witness(7);
    expect(clock.time).toBe(42);
    clock.witness(42);
    expect(clock.time).toBe(43);
  });

  test("the Lamport clock stops below the largest safe integer", () => {
    const clock = new LamportClock();
    clock.witness(Number.MAX_SAFE_INTEGER);
    expect(clock.time).toBe(Number.MAX_SAFE_INTEGER - 1);
    clock.witness(clock.time);
    expect(clock.time).toBe(Number.MAX_SAFE_INTEGER - 1);
  });
});
