import { expect, test } from "vitest";
import { utf8Encode } from "./bytes.ts";
import { fnv1a } from "./fnv1a.ts";

test.each([
  ["", 0x811c9dc5],
  ["a", 0xe40c292c],
  ["foobar", 0xbf9cf968],
])("the FNV-1a hash of %j matches the published test vector", (text, hash) => {
  expect(fnv1a(utf8Encode(text))).toBe(hash);
  expect(fnv1a(utf8Encode(text.slice(2)), fnv1a(utf8Encode(text.slice(0, 2))))).toBe(hash);
});
