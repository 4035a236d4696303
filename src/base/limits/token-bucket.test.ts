import { expect, test } from "vitest";
import { TokenBucket } from "./token-bucket.ts";

function setUp() {
  let nowMs = 5;
  const bucket = new TokenBucket({ monotonicMs: () => nowMs }, 100, 10);
  const pass = (ms: number) => {
    nowMs += ms;
  };
  return { bucket, pass };
}

test("a token bucket never holds more than its capacity", () => {
  const { bucket, pass } = setUp();
  pass(10_000);
  bucket.take(9);
  expect(bucket.waitMs()).toBe(0);
  bucket.take(1);
  expect(bucket.waitMs()).toBe(10);
});

test("an overdrawn token bucket repays its debt before it has tokens again", () => {
  const { bucket, pass } = setUp();
  bucket.take(30);
  expect(bucket.waitMs()).toBe(210);
  pass(200);
  expect(bucket.waitMs()).toBeGreaterThan(0);
  pass(10);
  expect(bucket.waitMs()).toBe(0);
});

test("a token bucket hands out only whole tokens", () => {
  const { bucket, pass } = setUp();
  bucket.take(9.5);
  expect(bucket.tryTake()).toBe(false);
  pass(5);
  expect([bucket.tryTake(), bucket.tryTake()]).toEqual([true, false]);
});
