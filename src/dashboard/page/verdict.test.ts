import { expect, test } from "vitest";
import { serviceStatuses } from "../../services/status/service-status.ts";
import type { Member } from "./member.ts";
import { clusterHeadline } from "./verdict.ts";

const headlineOf = (members: Member[], missing: number, doubt?: string) =>
  clusterHeadline({ members, missing, doubt, statuses: serviceStatuses(members, { pools: [], nowMs: 0 }) });

const alive = (tags: Member["tags"]) => ({ name: "a", status: "alive", tags }) as Member;
const up = { "svc.api": "9000:up" };
const down = { "svc.api": "9000:down" };
const maintenance = { ...up, "serf.maint": "", check: "down" };

test.each([
  [[{}, {}], "alive", "Both members are alive"],
  [[up, { "svc.db": "1:up" }], "alive", "Both services are up"],
  [[up, maintenance], "alive", "The service api is up"],
  [[up, down], "suspected", "Checks fail on 1 of 2 members"],
  [[{}, { check: "down" }], "suspected", "Checks fail on 1 of 2 members"],
  [[down, down], "failed", "The service api is unavailable"],
  [[{}, maintenance], "suspected", "The service api is in maintenance"],
  [[up, { "svc.api": "9000:starting" }], "suspected", "1 service instance is starting"],
  [[{ "serf.maint": "" }], "suspected", "No member is in service"],
])("the dashboard headline for members with the tags %j has the state %s", (tags, state, text) => {
  expect(headlineOf(tags.map(alive), 0)).toMatchObject({ state, text });
});

test("the dashboard headline warns if members are missing or the member list is in doubt", () => {
  expect(headlineOf([alive(up)], 2)).toMatchObject({ state: "suspected", text: "2 members are missing" });
  expect(headlineOf([alive(up)], 0, "not joined")).toMatchObject({ state: "suspected", more: "not joined" });
});

test("a service is unavailable if all its members have left, but not if one remains", () => {
  const left = { ...alive(up), name: "b", status: "left" };
  expect(headlineOf([alive({}), left], 0)).toMatchObject({ state: "failed", text: "The service api is unavailable" });
  expect(headlineOf([alive(up), left], 0).state).toBe("alive");
});

test("the headline counts all services that are down, whatever the cause", () => {
  const statuses = (["vanished", "url-fails", "pool-fails"] as const).map((code) => ({
    service: code,
    status: "down" as const,
    code,
    cause: "",
  }));
  expect(clusterHeadline({ members: [alive({})], statuses }).text).toBe("3 services are unavailable");
});
