import { expect, test } from "vitest";
import { labelAbove, labelPoint, labelPoints } from "./map-labels.ts";

test("a map label is placed on the side of its point that has space", () => {
  expect(labelPoint({ name: "web-1", x: 100, y: 50 }, 800)).toMatchObject({ anchor: "start", x: 109 });
  expect(labelPoint({ name: "web-1", x: 790, y: 50 }, 800)).toMatchObject({ anchor: "end", x: 781 });
});

test("a long map label is truncated but keeps its status suffix", () => {
  expect(labelPoint({ name: "x".repeat(200), x: 10, y: 50 }, 400, " failed").text).toBe(`${"x".repeat(13)}… failed`);
});

test("a map label that would overlap another label is omitted", () => {
  const points = [
    { name: "first", x: 100, y: 50 },
    { name: "second", x: 110, y: 55 },
    { name: "third", x: 100, y: 90 },
    { name: "fourth", x: 100, y: 200 },
  ];
  const title = labelAbove("a title", { x: 120, y: 200 }, 800);
  expect(labelPoints(points, [title], 800).map(({ text }) => text)).toEqual(["first", "third"]);
});
