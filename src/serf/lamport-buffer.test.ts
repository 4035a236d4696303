import { describe, expect, test } from "vitest";
import { LamportBuffer } from "./lamport-buffer.ts";

describe("the Lamport buffer", () => {
  const createBuffer = () => new LamportBuffer<string>(4, (a, b) => a === b);

  test("the Lamport buffer accepts an item once and recognizes its duplicate", () => {
    const buffer = createBuffer();
    expect(buffer.admit(1, 2, "deploy")).toBe("new");
    expect(buffer.admit(1, 2, "deploy")).toBe("seen");
  });

  test("the Lamport buffer distinguishes different items with the same Lamport time", () => {
    const buffer = createBuffer();
    expect(buffer.admit(1, 2, "deploy")).toBe("new");
    expect(buffer.admit(1, 2, "restart")).toBe("new");
    expect(buffer.admit(1, 2, "deploy")).toBe("seen");
    expect(buffer.admit(2, 3, "deploy")).toBe("new");
  });

  test("the Lamport buffer rejects an item older than its window, because it could be a duplicate", () => {
    const buffer = createBuffer();
    expect(buffer.admit(9, 10, "now")).toBe("new");
    expect(buffer.admit(6, 10, "just within reach")).toBe("new");
    expect(buffer.admit(5, 10, "beyond reach")).toBe("too-old");
  });

  test("the Lamport buffer accepts time 0 while the clock has not exceeded the buffer size", () => {
    expect(createBuffer().admit(0, 4, "first")).toBe("new");
  });

  test("the Lamport buffer forgets a Lamport time when a later one reuses its slot", () => {
    const buffer = createBuffer();
    buffer.admit(1, 2, "deploy");
    expect(buffer.admit(5, 6, "deploy")).toBe("new");
    expect(buffer.between(0, 9).map(({ time }) => time)).toEqual([5]);
  });

  test("the Lamport buffer lists its items in Lamport order, whatever their order of arrival", () => {
    const buffer = createBuffer();
    for (const time of [7, 5, 6]) buffer.admit(time, 8, `event ${time}`);
    expect(buffer.between(0, 9)).toEqual([
      { time: 5, items: ["event 5"] },
      { time: 6, items: ["event 6"] },
      { time: 7, items: ["event 7"] },
    ]);
  });

  test("the Lamport buffer holds at most 1,024 items with the same Lamport time", () => {
    const buffer = createBuffer();
    for (let index = 0; index < 1024; index++) expect(buffer.admit(1, 2, `event ${index}`)).toBe("new");
    expect(buffer.admit(1, 2, "one too many")).toBe("full");
    expect(buffer.admit(1, 2, "event 0")).toBe("seen");
  });
});
