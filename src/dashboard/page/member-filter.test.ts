import { expect, test } from "vitest";
import type { Member } from "../shared/member.ts";
import { emptyFilter, filterMembers, frequentTags, readFilter, sortMembers, writeFilter } from "./member-filter.ts";

const versions = {
  protocolMin: 1,
  protocolMax: 5,
  protocolCurrent: 2,
  delegateMin: 2,
  delegateMax: 5,
  delegateCurrent: 5,
};

function member(name: string, changes: Partial<Member> = {}): Member {
  return { name, address: "10.0.0.1", port: 7946, status: "alive", tags: {}, versions, ...changes };
}

const namesOf = (members: readonly Member[]): readonly string[] => members.map(({ name }) => name);

test("a member must match every part of the dashboard filter", () => {
  const suspicion = { sinceMs: 0, accusers: [] };
  const members = [
    member("web-1", { tags: { role: "web", "a=b": "c" } }),
    member("web-2", { tags: { role: "web" }, suspicion }),
    member("db-1", { tags: { role: "db" }, status: "failed", address: "10.0.0.9" }),
  ];
  const find = (filter: object): readonly string[] => namesOf(filterMembers(members, { ...emptyFilter, ...filter }));
  expect(find({ text: "WEB role=" })).toEqual(["web-1", "web-2"]);
  expect(find({ text: "10.0.0.9:7946" })).toEqual(["db-1"]);
  expect(find({ states: ["failed", "suspected"] })).toEqual(["web-2", "db-1"]);
  expect(find({ states: ["alive"], tag: "role=web" })).toEqual(["web-1"]);
  expect(find({ tag: "a=b=c" })).toEqual(["web-1"]);
  expect(find({ tag: "role" })).toHaveLength(3);
});

test("the search of members finds what the list shows, and no hidden tag", () => {
  const instances = [{ service: "shop", id: "shop", port: 80, verdict: "up", tags: { version: "2.7" } }] as const;
  const members = [
    member("web-1", { tags: { "serf.instances": "9l8JgC", "svc.shop": "80:up" }, instances }),
    member("db-1", { status: "failed" }),
  ];
  const found = ["shop 2.7", "failed", "9l8", "80:up"].map((text) => filterMembers(members, { ...emptyFilter, text }));
  expect(found.map(namesOf)).toEqual([["web-1"], ["db-1"], [], []]);
  expect(frequentTags(members)).toEqual([]);
});

test("a member filter survives a round trip through the page URL", () => {
  const filter = { text: "a&b = c", states: ["failed", "left"], tag: "x=ä?#" } as const;
  expect(readFilter(new URLSearchParams(writeFilter(filter)))).toEqual(filter);
});

test("the dashboard sorts members by name in natural order, or by state with the worst first", () => {
  const members = [member("web-10"), member("web-2"), member("web-11", { status: "failed" })];
  expect(namesOf(sortMembers(members, "name"))).toEqual(["web-2", "web-10", "web-11"]);
  expect(namesOf(sortMembers(members, "state"))).toEqual(["web-11", "web-2", "web-10"]);
});
