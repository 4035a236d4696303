import { expect, test } from "vitest";
import { layoutTiles } from "./tile-layout.ts";

test("member tiles show names if all members still fit", () => {
  expect(layoutTiles(100, 1240, 600)).toMatchObject({ isNamed: true, columns: 9, rows: 12 });
});

test("member tiles shrink as the cluster grows, so that all stay visible", () => {
  const sizes = [500, 1_000, 2_000].map((count) => layoutTiles(count, 1240, 600));
  expect(sizes.map(({ width }) => width)).toEqual([32, 24, 18]);
  for (const { height, rows } of sizes) expect(rows * height).toBeLessThanOrEqual(600);
});

test("the tile layout keeps its smallest tile size and adds rows if the members do not fit", () => {
  expect(layoutTiles(10_000, 1240, 600)).toMatchObject({ width: 18, columns: 68, rows: 148 });
});

test("the tile layout has one column in an area of size zero", () => {
  expect(layoutTiles(3, 0, 0)).toMatchObject({ columns: 1, rows: 3 });
});
