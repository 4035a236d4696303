import { expect, test } from "vitest";
import { LocalTags } from "./local-tags.ts";
import type { Tags } from "./member.ts";
import { checkTags, encodeTags, hasProgramTag } from "./tags.ts";

const marks = { check: "down", "serf.unreachable": "" };
const cutOff = (tags: Tags) => new LocalTags({ tags, protocolVersion: 5 }, () => true);

/** Adds a tag, so that the encoded tags have this length. */
function fill(tags: Tags, bytes: number): Tags {
  const lacking = bytes - encodeTags({ ...tags, fill: "x".repeat(300) }, 5).length;
  return { ...tags, fill: "x".repeat(300 + lacking) };
}

test("a node that no member can reach adds its marks, and drops its services only if they do not fit", () => {
  const { fill: text } = fill({ "svc.api": "80", ...marks }, 512);
  const own = { "svc.api": "80", fill: text! };
  expect(cutOff(own).announced).toEqual({ ...own, ...marks });
  expect(cutOff({ ...own, fill: `${text}x` }).announced).toEqual({ fill: `${text}x`, ...marks });
  const full = fill({ "svc.api": "80" }, 512);
  expect(cutOff(full).announced).toEqual({ fill: full["fill"] });
});

test.each([
  [{}, marks, {}],
  [{ check: "up" }, marks, { check: "up" }],
  [{ check: "down" }, { ...marks, check: "up" }, { check: "up" }],
])("with the tags %j, a program that passes back %j keeps %j", (own, given, kept) => {
  const tags = cutOff(own);
  tags.set({ ...given, role: "web" });
  expect(tags.own).toStrictEqual({ ...kept, role: "web" });
});

test("tags can have 512 bytes", () => {
  expect(() => checkTags(fill({}, 512), 5)).not.toThrow();
  expect(() => checkTags(fill({}, 513), 5)).toThrow("exceeds limit of 512 bytes");
});

test("only valid tags with the tag of a program make a member a program, also at the second look", () => {
  const metas = [encodeTags({ "serf.program": "a" }, 5), encodeTags({ role: "web" }, 5), Uint8Array.of(255, 1)];
  expect([...metas, ...metas].map(hasProgramTag)).toEqual([true, false, false, true, false, false]);
});
