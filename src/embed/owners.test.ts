import { expect, test } from "vitest";
import { ownersOf } from "./owners.ts";

const names = Array.from({ length: 20 }, (_, index) => `node-${index}`);
const keys = Array.from({ length: 10_000 }, (_, index) => `key-${index}`);

// Computed from docs/dev/PROTOCOL.md by a separate program. If these change, every key of every user moves.
test.each([
  ["", ["node-10", "node-19", "node-12", "node-3"]],
  ["a", ["node-1", "node-18", "node-2", "node-11"]],
  ["user:42", ["node-7", "node-3", "node-2", "node-14"]],
  ["größe", ["node-6", "node-12", "node-9", "node-7"]],
  ["🔑", ["node-0", "node-11", "node-14", "node-15"]],
  ["node-3", ["node-6", "node-15", "node-8", "node-10"]],
])("the owners of the key %j match the fixed test vector", (key, owners) => {
  for (const count of [0, 1, 2, 4]) expect(ownersOf(key, names, count)).toEqual(owners.slice(0, count));
  expect(ownersOf(key, names.toReversed(), 99).slice(0, 4)).toEqual(owners);
});

test("members own about equal shares of the keys, and only the keys of a failed member move", () => {
  const members = names.map((name) => ({ name, status: name === "node-7" ? "failed" : "alive" }));
  const before = keys.map((key) => ownersOf(key, names)[0]);
  for (const name of names) expect(Math.abs(before.filter((owner) => owner === name).length - 500)).toBeLessThan(75);
  const moved = before.filter((owner, index) => ownersOf(keys[index]!, members)[0]?.name !== owner);
  expect(moved).toEqual(before.filter((owner) => owner === "node-7"));
});

test.each(["leaving", "left", "failed"])("a member with the status %s owns no key", (status) => {
  const alive = { name: "b", status: "alive" };
  expect(ownersOf("key", [{ name: "a", status }, alive], 2)).toEqual([alive]);
});

test("a key has no owner without members, and wrong arguments are refused", () => {
  expect(ownersOf("a", [], 2)).toEqual([]);
  expect(() => ownersOf("a", names, 1.5)).toThrow("count must be an integer");
  expect(() => ownersOf(7 as never, names)).toThrow("key must be a string");
  expect(() => ownersOf("a", "abc" as never)).toThrow("members must be a list");
});
