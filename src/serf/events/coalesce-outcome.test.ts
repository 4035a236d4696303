import { expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { outcomeOf } from "./coalesce-outcome.ts";

const told = {
  never: undefined,
  alive: serfMember("a"),
  leaving: serfMember("a", { status: "leaving" }),
  left: serfMember("a", { status: "left" }),
  failed: serfMember("a", { status: "failed" }),
} as const;

const now = {
  same: serfMember("a"),
  "with tags": serfMember("a", { tags: { role: "web" } }),
  "at 10.0.0.2": serfMember("a", { address: "10.0.0.2" }),
  "at port 1": serfMember("a", { port: 1 }),
  left: told.left,
  failed: told.failed,
  "left, reaped": told.left,
  "failed, reaped": told.failed,
} as const;

const here = ["same", "with tags", "at 10.0.0.2", "at port 1"] as const;

/** Each row has a member's last reported state, its present state, and the kinds of events expected between them. */
const table: readonly (readonly [keyof typeof told, keyof typeof now, string])[] = [
  ...(["never", "left", "failed"] as const).flatMap((before) => here.map((after) => [before, after, "join"] as const)),
  ["never", "left", "leave"],
  ["never", "failed", "failed"],
  ["never", "left, reaped", "reap"],
  ["never", "failed, reaped", "reap"],
  ...(["alive", "leaving"] as const).flatMap(
    (before) =>
      [
        [before, "same", ""],
        [before, "with tags", "update"],
        [before, "at 10.0.0.2", "failed join"],
        [before, "at port 1", "failed join"],
        [before, "left", "leave"],
        [before, "failed", "failed"],
        [before, "left, reaped", "leave reap"],
        [before, "failed, reaped", "failed reap"],
      ] as const,
  ),
  ["left", "left", ""],
  ["left", "failed", "failed"],
  ["left", "left, reaped", "reap"],
  ["left", "failed, reaped", "reap"],
  ["failed", "left", "leave"],
  ["failed", "failed", ""],
  ["failed", "left, reaped", "reap"],
  ["failed", "failed, reaped", "reap"],
];

const changesOf = (before: keyof typeof told, after: keyof typeof now) =>
  outcomeOf(told[before], { member: now[after], isReaped: after.endsWith("reaped") });

test("the test table of coalescing outcomes covers every pair of previous and current member state", () => {
  const pairs = new Set(table.map(([before, after]) => `${before}, ${after}`));
  expect(pairs.size).toBe(Object.keys(told).length * Object.keys(now).length);
});

test.each(table)(
  "a member last reported as '%s' and now '%s' is coalesced into the events '%s'",
  (before, after, kinds) => {
    const changes = changesOf(before, after);
    expect(changes.map(({ kind }) => kind.replace("member-", "")).join(" ")).toBe(kinds);
    const last = changes.at(-1)?.member ?? now[after];
    expect(last).toEqual(now[after]);
  },
);

test("a coalesced departure carries the address and tags that were last reported for the member", () => {
  const before = serfMember("a", { tags: { role: "db" } });
  const elsewhere = { address: "10.0.0.2", tags: { role: "web" } };
  const failed = { kind: "member-failed", member: { ...before, status: "failed" } };
  const back = serfMember("a", elsewhere);
  expect(outcomeOf(before, { member: back, isReaped: false })).toEqual([failed, { kind: "member-join", member: back }]);
  const gone = serfMember("a", { ...elsewhere, status: "failed" });
  expect(outcomeOf(before, { member: gone, isReaped: false })).toEqual([failed]);
  expect(outcomeOf(before, { member: gone, isReaped: true })).toEqual([failed, { kind: "member-reap", member: gone }]);
});

test("the same tags in a different order cause no member update", () => {
  const before = serfMember("a", { tags: { role: "web", zone: "b" } });
  const member = serfMember("a", { tags: { zone: "b", role: "web" } });
  expect(outcomeOf(before, { member, isReaped: false })).toEqual([]);
});
