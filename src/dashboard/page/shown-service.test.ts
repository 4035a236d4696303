import { expect, test } from "vitest";
import { shopIn } from "../../../test/support/fakes/service-states.ts";
import type { PoolHealth } from "../../services/status/pool-survey.ts";
import { serviceStatuses } from "../../services/status/service-status.ts";
import type { Member } from "../shared/member.ts";
import { groupServices } from "../shared/services.ts";
import { buildSiteBoxes } from "./request-path.ts";
import { searchTextOf, showService } from "./shown-service.ts";

function pool(state: PoolHealth["state"], service = "shop"): PoolHealth {
  return { service, state, reason: "", wasServed: true, hasSilentServer: false };
}

function show(states: string, ...pools: PoolHealth[]) {
  const members = shopIn(states) as Member[];
  const [status] = serviceStatuses(members, { pools, nowMs: 0 });
  return showService({ ...groupServices(members)[0]!, ...status! }, pools, undefined);
}

test("a service whose only pool is down is not called up, although its URL has worked", () => {
  const shown = show("failed+works", pool("down"), pool("up", "api"));
  expect(shown).toMatchObject({
    status: "degraded",
    state: "failed",
    label: "Pool down",
    headline: "The pool of shop is down",
    explanation: "Its URL worked at the last check. 1 of 2 instances fails (agent failed on web-1)",
  });
  expect(buildSiteBoxes(shown.instances, 0, shown.isInterrupted)).toMatchObject([
    { state: "left", text: "last result: HTTP 200" },
  ]);
});

test.each([
  ["works", [pool("down"), pool("down")], "All pools of shop are down"],
  ["works", [pool("down"), pool("up")], "shop is up, but needs attention"],
  ["works", [{ ...pool("down"), isUnused: true }], "shop is up, but needs attention"],
  ["works", [pool("down", "api")], "shop is up"],
  ["up", [pool("down")], "shop is down"],
  ["maintenance", [pool("down")], "shop is in maintenance"],
  ["unchecked", [], "shop is not checked"],
])("the headline of a service with the instance %j follows its pools (%#)", (states, pools, headline) => {
  expect(show(states, ...pools).headline).toBe(headline);
});

test("the search of services finds the status and the cause that a row shows", () => {
  expect(searchTextOf(show("up+down"))).toMatch(/degraded.*check fails on web-2/s);
});
