import { expect, test } from "vitest";
import { compileMemberFilter } from "./member-filter.ts";

function matches(expression: string, name: string): boolean | string {
  const filter = compileMemberFilter({ name: expression }, "anchored");
  return "problem" in filter ? filter.problem : filter.matches({ name, tags: {} });
}

test("member filters are RE2 expressions, anchored at both ends", () => {
  expect(matches("we", "web")).toBe(false);
  expect(matches("we.*", "web")).toBe(true);
  expect(matches("(?i)WEB", "web")).toBe(true);
  expect(matches("[[:alpha:]]+", "web")).toBe(true);
  expect(matches("[[:alpha:]]+", "web1")).toBe(false);
  expect(matches("(?=web)web", "web")).toMatch(/^error parsing regexp: /);
});

test("a member filter does not backtrack catastrophically on (a+)+", () => {
  expect(matches("(a+)+", `${"a".repeat(10_000)}!`)).toBe(false);
});

test.each([
  ["whole", "web db"],
  ["anchored", "web db webhook mongodb"],
  ["anywhere", "web db webhook mongodb dbus"],
] as const)("in the match mode '%s', the member filter web|db selects the roles %s", (mode, expected) => {
  const filter = compileMemberFilter({ tags: { role: "web|db" } }, mode);
  const roles = ["web", "db", "webhook", "mongodb", "dbus", "cache"];
  const selected = roles.filter((role) => "matches" in filter && filter.matches({ name: "a", tags: { role } }));
  expect(selected.join(" ")).toBe(expected);
});
