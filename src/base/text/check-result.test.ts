import { expect, test } from "vitest";
import { describeFailingInstance } from "./check-result.ts";

test("a failing instance has the wording that released versions store", () => {
  expect(describeFailingInstance("shop/a", { result: "HTTP 500", output: "no\ndatabase" })).toBe(
    "shop/a fails its check: HTTP 500 (output: no database)",
  );
});
