import { expect, test } from "vitest";
import { commonTags, defaultGrouping, groupingTags, type Member } from "./member.ts";

const member = (tags: Member["tags"]) => ({ tags }) as Member;

test("a group's common tags are those that all its members have and most other members lack", () => {
  const some = [member({ zone: "a", role: "web", env: "prod" }), member({ env: "prod", zone: "a", role: "db" })];
  const members = [...some, ...Array.from({ length: 3 }, () => member({ zone: "b", role: "web", env: "prod" }))];
  expect(commonTags(some, members)).toEqual([["zone", "a"]]);
  expect(commonTags(some, some)).toEqual([]);
  expect(commonTags(some.slice(1), members)).toEqual([]);
});

test("the overview groups members by the tags of serf-ts only on request, and never by their balancers", () => {
  const own = { check: "up", "serf.balancer": ":80/shop", "serf.maint": "", "svc.shop": "80:up" };
  expect(groupingTags([member(own)])).toEqual(["check", "serf.maint", "svc.shop"]);
  expect(defaultGrouping(groupingTags([member(own)]))).toBeUndefined();
  expect(defaultGrouping(groupingTags([member({ ...own, zone: "a" })]))).toBe("zone");
});
