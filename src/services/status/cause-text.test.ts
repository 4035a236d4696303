import { expect, test } from "vitest";
import { shopIn } from "../../../test/support/fakes/service-states.ts";
import { serviceStatuses } from "./service-status.ts";

const causeOf = (states: string) => serviceStatuses(shopIn(states), { pools: [], nowMs: 0 })[0]!.cause;

test.each([
  ["failed+failed+failed+failed", "agent failed on web-1, web-2, web-3 and 1 more"],
  ["failed+down+failed", "agent failed on web-1, web-3; check fails on web-2"],
])("the cause of %s names each reason once", (states, wanted) => {
  expect(causeOf(states)).toBe(`no instance works (${wanted})`);
});
