import { expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import type { Tags } from "../members/member.ts";
import { CoalesceMembers } from "./coalesce-members.ts";
import type { MemberEvent } from "./events.ts";

const restarting = { "serf.restarting": "" };
const maintenance = { "serf.maint": "", check: "down", weight: "0" };
const [spare, web] = [{ role: "spare" }, { role: "web" }];

const join = (tags: Tags): MemberEvent => ({ kind: "member-join", members: [serfMember("a", { tags })] });
const update = (tags: Tags): MemberEvent => ({ ...join(tags), kind: "member-update" });
const fail = (tags: Tags): MemberEvent => ({
  kind: "member-failed",
  members: [serfMember("a", { tags, status: "failed" })],
});

/** Merges each batch, and returns the report of the last one. */
function lastReport(...batches: readonly (readonly MemberEvent[])[]): MemberEvent[] | undefined {
  const rule = new CoalesceMembers();
  const reports = batches.map((batch) => {
    for (const event of batch) rule.take(event);
    return rule.drain();
  });
  return reports.at(-1);
}

test.each<[string, Tags, Tags]>([
  ["another role", spare, web],
  ["a new tag", {}, web],
  ["another weight", { weight: "0" }, { weight: "5" }],
  ["another port of a service", { "svc.api": "80:up" }, { "svc.api": "81:starting" }],
  ["another role in maintenance", { ...spare, ...maintenance }, { ...web, ...maintenance }],
])("a member that returns from a restart with %s is reported as joined and updated", (_, before, after) => {
  const report = lastReport([join(before)], [update({ ...before, ...restarting })], [update(after)]);
  expect(report).toEqual([join(after), update(after)]);
});

test.each<[string, Tags, Tags]>([
  ["the same tags", web, web],
  ["a tag missing that a check may still set", web, {}],
  ["checks that have no result yet", { "svc.api": "80:up", check: "up" }, { "svc.api": "80:starting" }],
  ["its maintenance ended", maintenance, { weight: "5" }],
  ["a reachable address", { "serf.unreachable": "", check: "down" }, {}],
])("a member that returns from a restart with %s is only reported as updated", (_, before, after) => {
  expect(lastReport([join(before)], [update({ ...before, ...restarting })], [update(after)])).toEqual([update(after)]);
});

test("a restart with a new role gives one join, however its events are merged", () => {
  const [announced, failed] = [update({ ...spare, ...restarting }), fail({ ...spare, ...restarting })];
  const first = [join(spare)];
  expect(lastReport(first, [announced, update(web)])).toEqual([join(web), update(web)]);
  expect(lastReport(first, [announced, failed, join(web)])).toEqual([join(web), update(web)]);
  expect(lastReport(first, [announced, failed], [join(web)])).toEqual([join(web)]);
  expect(lastReport(first, [announced, update(web), fail(web)])).toEqual([fail(spare)]);
  expect(lastReport(first, [announced, update(web)], [update(spare)])).toEqual([update(spare)]);
});
