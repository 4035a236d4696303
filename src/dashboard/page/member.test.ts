import { expect, test } from "vitest";
import { commonTags, type Member } from "./member.ts";

const member = (tags: Member["tags"]) => ({ tags }) as Member;

test("a group's common tags are those that all its members have and most other members lack", () => {
  const some = [member({ zone: "a", role: "web", env: "prod" }), member({ env: "prod", zone: "a", role: "db" })];
  const members = [...some, ...Array.from({ length: 3 }, () => member({ zone: "b", role: "web", env: "prod" }))];
  expect(commonTags(some, members)).toEqual([["zone", "a"]]);
  expect(commonTags(some, some)).toEqual([]);
  expect(commonTags(some.slice(1), members)).toEqual([]);
});
