import { expect, test } from "vitest";
import { Backoff, backoffMs } from "./backoff.ts";

test("a back-off doubles up to its maximum, and starts again after a reset", () => {
  const backoff = new Backoff(100, 500);
  expect(Array.from({ length: 5 }, () => backoff.nextMs())).toEqual([100, 200, 400, 500, 500]);
  backoff.reset();
  expect(backoff.nextMs()).toBe(100);
});

test("a back-off stays within its limits after thousands of retries", () => {
  expect([backoffMs(5_000, 100, 500), backoffMs(5_000, 0, 500)]).toEqual([500, 0]);
});
