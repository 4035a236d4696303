/** The direct codecs exist only for speed, so they must give the same results as the general ones. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MemberListEncoder, membersBody } from "../../src/agent/rpc/rpc-records.ts";
import { bytesEqual, utf8Decode, utf8DecodeStrict, utf8Encode } from "../../src/base/bytes.ts";
import { isRejected } from "../../src/base/rejected.ts";
import type { AgentMember } from "../../src/rpc/agent-member.ts";
import { encodeFrame } from "../../src/rpc/framing.ts";
import { encodeTags } from "../../src/serf/members/tags.ts";
import { SeededRandom } from "../../src/simulator/seeded-random.ts";
import { generalRecordSchema } from "../../src/wire/node-record.ts";
import { TextCache } from "../../src/wire/text-cache.ts";
import { unknownVersions } from "../../src/wire/versions.ts";
import { compareCodecs, compareTagDecoders } from "../fuzz/direct-codec-targets.ts";
import { mutate } from "../fuzz/mutate.ts";
import { anyRecordOfEitherForm } from "./wire-arbitraries.ts";

const runs = { numRuns: 1000 };

/** The form of a string's head changes at 32 and 256 bytes, and the fast paths end at 64 and 128. */
const anyUnicode = fc.oneof(
  fc.string({ maxLength: 40 }),
  fc.string({ maxLength: 40, unit: "grapheme" }),
  fc
    .tuple(fc.constantFrom(30, 31, 32, 63, 64, 65, 127, 128, 129, 254, 255, 256), fc.constantFrom("", "é"))
    .map(([length, end]) => "x".repeat(length) + end),
  fc.constantFrom("__proto__", "constructor", "hasOwnProperty", "7"),
);
const anyStrayBytes = fc.uint8Array({ maxLength: 8 }).map(utf8Decode);
const tagsOf = (text: fc.Arbitrary<string>) =>
  fc.array(fc.tuple(text, text), { maxLength: 18, size: "max" }).map((entries) => Object.fromEntries(entries));
const anyMeta = tagsOf(fc.oneof(anyUnicode, anyStrayBytes)).map((tags) => encodeTags(tags, 5));

function damage(bytes: Uint8Array, seed: number): Uint8Array {
  return mutate(bytes, [bytes], new SeededRandom(seed));
}

test("a valid record is written and read as by the general schema", async () => {
  await fc.assert(
    fc.property(anyRecordOfEitherForm, (record) => {
      expect(compareCodecs(generalRecordSchema.encode(record))).toEqual(record);
    }),
    runs,
  );
});

test("a damaged record has the same result or the same failure as with the general schema", async () => {
  const outcomes = new Set<string>();
  await fc.assert(
    fc.property(anyRecordOfEitherForm, fc.nat(), (record, seed) => {
      const result = compareCodecs(damage(generalRecordSchema.encode(record), seed));
      outcomes.add(isRejected(result) ? result.reason : "read");
    }),
    { numRuns: 3000 },
  );
  expect([...outcomes].sort()).toEqual(["malformed", "read", "truncated"]);
});

test("valid and damaged tags are decoded as by the schema of a map", async () => {
  await fc.assert(
    fc.property(anyMeta, fc.nat(), (meta, seed) => {
      compareTagDecoders(meta);
      compareTagDecoders(damage(meta, seed));
    }),
    runs,
  );
});

test("the cache of strings decodes like TextDecoder, the first time and the second", async () => {
  const texts = new TextCache();
  await fc.assert(
    fc.property(fc.oneof(anyUnicode, anyStrayBytes).map(utf8Encode), (bytes) => {
      const padded = Uint8Array.of(65, ...bytes, 65);
      for (const _time of [1, 2]) expect(texts.decode(padded, 1, padded.length - 1)).toBe(utf8DecodeStrict(bytes));
    }),
    runs,
  );
});

const extras: readonly Partial<AgentMember>[] = [{ instances: [] }, { isAwaited: true }];
const listsOf = (text: fc.Arbitrary<string>) =>
  fc.array(
    fc
      .tuple(anyRecordOfEitherForm, text, tagsOf(text), fc.option(fc.constantFrom(...extras), { freq: 2 }))
      .map(([{ address, port, versions = unknownVersions }, name, tags, extra]): AgentMember => {
        return { name, address, port, tags, status: "alive", versions, ...extra };
      }),
    { maxLength: 24, size: "max" },
  );

test.each([
  ["Unicode", anyUnicode],
  ["stray bytes", fc.oneof({ arbitrary: anyUnicode, weight: 400 }, anyStrayBytes, fc.constant("\ud800"))],
])("while members with %s change, each list has the same bytes as from msgpackr", async (_title, text) => {
  await fc.assert(
    fc.property(listsOf(text), fc.nat(20), (members, index) => {
      const failed = members.map((one, at): AgentMember => (at === index ? { ...one, status: "failed" } : one));
      const accusers = [{ name: "b", sinceMs: 1_800_000_000_000 }];
      const suspects = members.slice(index, index + 1).map(({ name }) => ({ name, sinceMs: 5, accusers }));
      const encoder = new MemberListEncoder();
      for (const list of [members, members, failed, members.toSpliced(index, 1), members.slice(0, index), members])
        for (const suspected of [[], suspects]) {
          const expected = encodeFrame(membersBody(list, suspected));
          expect(bytesEqual(encoder.encode(list, suspected), expected)).toBe(true);
        }
    }),
    // Shrinking lists of this size takes minutes.
    { numRuns: 100, endOnFailure: true },
  );
});

test("a filtered list does not displace the bytes of the whole list", () => {
  const member = { address: "10.0.0.1", port: 1, tags: {}, status: "alive", versions: unknownVersions } as const;
  const members = ["a", "b"].map((name): AgentMember => ({ ...member, name }));
  const encoder = new MemberListEncoder();
  const whole = encoder.encode(members, []);
  expect(encoder.encode(members.slice(1), [], "filtered")).not.toEqual(whole);
  expect(encoder.encode(members, [])).toBe(whole);
});
