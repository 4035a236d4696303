import { expect, test } from "vitest";
import { serviceStatuses } from "../../services/status/service-status.ts";
import { clockTime } from "../shared/format.ts";
import type { Member } from "../shared/member.ts";
import { clusterHeadline } from "./headline.ts";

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
  [[down, down], "failed", "The service api is down"],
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

test("a service is down if all its members have left, but not if one remains", () => {
  const left = { ...alive(up), name: "b", status: "left" };
  expect(headlineOf([alive({}), left], 0)).toMatchObject({ state: "failed", text: "The service api is down" });
  expect(headlineOf([alive(up), left], 0).state).toBe("alive");
});

test("the headline counts all services that are down, whatever the cause", () => {
  const statuses = (["vanished", "url-fails", "pool-fails"] as const).map((code) => ({
    service: code,
    status: "down" as const,
    code,
    cause: "",
  }));
  expect(clusterHeadline({ members: [alive({})], statuses }).text).toBe("3 services are down");
});

function headlineSince(members: Member[], start: object) {
  const statuses = serviceStatuses(members, { pools: [], nowMs: 0 });
  const starts = new Map(statuses.map(({ service }, at) => [service, { fromMs: 9e6 - at * 1e6, ...start } as never]));
  const pools = { empty: [{ label: "api", reason: "it has no server", services: [] }], unknown: [] };
  return clusterHeadline({ members, statuses, starts, pools });
}

test("an outage has one cause and its start, and none of its consequences", () => {
  const cause = "no instance works (check fails on a)";
  expect(headlineSince([alive(down)], {}).more).toBe(`Since ${clockTime(9e6)}: ${cause}`);
  expect(headlineSince([alive(down)], { isPartial: true }).more).toBe(`Since ${clockTime(9e6)} or earlier: ${cause}`);
});

test("several outages are named, with the earliest start", () => {
  const tags = Object.fromEntries([..."abcdef"].map((name) => [`svc.${name}`, "1:down"]));
  expect(headlineSince([alive(tags)], {}).more).toBe(`a, b, c, d, e and 1 more. The first since ${clockTime(4e6)}`);
});

test("the headline names a site that is down, even if another service's pool is empty", () => {
  const statuses = [{ service: "shop", status: "down", code: "url-fails", cause: "it fails" } as const];
  const pools = { empty: [{ label: "api", reason: "", services: ["api"] }], unknown: [] };
  const verdict = clusterHeadline({ members: [alive({})], statuses, pools });
  expect(verdict).toMatchObject({ text: "The service shop is down", more: "It fails" });
});

test("an empty pool is not called an outage while its service serves", () => {
  const pools = { empty: [{ label: "api", reason: "", services: ["api"] }], unknown: [] };
  const statuses = [{ service: "api", status: "degraded", code: "pool-fails", cause: "" } as const];
  expect(clusterHeadline({ members: [alive(up)], statuses, pools })).not.toHaveProperty("isOutage");
  expect(headlineOf([alive(down)], 0).isOutage).toBe(true);
});

test("the headline of maintenance has its reason", () => {
  expect(headlineSince([alive({ ...up, "serf.maint": "new disk" })], { isPlanned: true })).toMatchObject({
    text: "The service api is in maintenance",
    more: `Since ${clockTime(9e6)}: all instances are in maintenance: new disk`,
  });
});

test("the headline does not call a service without a health check up", () => {
  const [unchecked, note] = [{ "svc.db": "1" }, "1 service is not checked"];
  expect(headlineOf([alive(unchecked)], 0)).toMatchObject({ text: "The only member is alive", more: note });
  expect(headlineOf([alive({ ...up, ...unchecked })], 0)).toMatchObject({
    text: "The service api is up",
    more: `The only member is alive · ${note}`,
  });
});
