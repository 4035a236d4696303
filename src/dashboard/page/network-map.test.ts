import { expect, test } from "vitest";
import { groupCoordinates, medianTime, type NamedCoordinate, projectToMap, roundLength } from "./network-map.ts";

/** Returns a member's coordinate. The components of `vec` are in seconds. */
function at(name: string, ...vec: readonly number[]): NamedCoordinate {
  return { name, vec, height: 0.0001, adjustment: 0, error: 0 };
}

test("the network map preserves distances between coordinates that lie in a plane", () => {
  // A triangle with sides of 3, 4 and 5 ms that lies askew in four dimensions.
  const points = projectToMap([at("a", 0, 0, 0, 1), at("b", 0, 0.003, 0, 1), at("c", 0.0024, 0, 0.0032, 1)]);
  const distance = (i: number, j: number): number =>
    Math.hypot(points[i]!.x - points[j]!.x, points[i]!.y - points[j]!.y);
  expect(points.map(({ name }) => name)).toEqual(["a", "b", "c"]);
  expect([distance(0, 1), distance(0, 2), distance(1, 2)].map((ms) => Number(ms.toFixed(6)))).toEqual([3, 4, 5]);
});

test("members with identical coordinates are drawn at the centre of the map", () => {
  expect(projectToMap([])).toEqual([]);
  expect(projectToMap([at("a", 1, 2), at("b", 1, 2)])).toMatchObject([
    { x: 0, y: 0 },
    { x: 0, y: 0 },
  ]);
});

test("the median round-trip time between groups excludes a member's time to itself", () => {
  expect(medianTime([at("a", 0)], [at("b", 0.01)])).toBeCloseTo(10.2);
  expect(medianTime([at("a", 0)], [at("a", 0)])).toBeUndefined();
});

test("the scale bar of the network map has a round length", () => {
  expect([0.07, 1, 4.9, 30].map(roundLength)).toEqual([0.05, 1, 2, 20]);
});

test("members without tags form one group on the network map", () => {
  expect(groupCoordinates([at("a", 0), at("b", 1)], [], undefined)).toMatchObject([
    { title: "all members", coordinates: [{ name: "a" }, { name: "b" }] },
  ]);
});
