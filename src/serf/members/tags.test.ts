import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { hexEncode, utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { isRejected } from "../../base/rejected.ts";
import type { Tags } from "./member.ts";
import { decodeTags, encodeTags } from "./tags.ts";

function roundTrip(tags: Tags): Tags {
  const decoded = decodeTags(encodeTags(tags, 5));
  if (isRejected(decoded)) throw new Error(decoded.detail);
  return decoded.tags;
}

describe("tags", () => {
  // The expected bytes were written by go-msgpack 0.5.5, which Debian's package `serf` uses.
  test("tags are encoded to the same bytes as in HashiCorp Serf", () => {
    expect(hexEncode(encodeTags({ role: "web" }, 5))).toBe("ff81a4726f6c65a3776562");
    expect(hexEncode(encodeTags({}, 3))).toBe("ff80");
  });

  test("protocol 2 encodes only the role tag, as a plain string", () => {
    expect(utf8Decode(encodeTags({ role: "web", dc: "east" }, 2))).toBe("web");
    expect(encodeTags({ dc: "east" }, 2)).toHaveLength(0);
  });

  test("the metadata of a protocol 2 member is decoded as its role tag", () => {
    expect(decodeTags(utf8Encode("web"))).toEqual({ tags: { role: "web" } });
    expect(decodeTags(new Uint8Array(0))).toEqual({ tags: { role: "" } });
  });

  test("any tags survive encoding and decoding", async () => {
    await fc.assert(
      fc.property(fc.dictionary(fc.string({ unit: "grapheme" }), fc.string({ unit: "grapheme" })), (tags) => {
        expect(Object.entries(roundTrip(tags))).toEqual(Object.entries(tags));
      }),
    );
  });

  test("a tag named __proto__ is an ordinary tag and changes no prototype", () => {
    const tags = roundTrip(Object.fromEntries([["__proto__", "x"]]));
    expect(Object.entries(tags)).toEqual([["__proto__", "x"]]);
    expect(Object.getPrototypeOf(tags)).toBe(Object.prototype);
  });

  test("tags that look like a decoder rejection are decoded as ordinary tags", () => {
    expect(roundTrip({ kind: "rejected", reason: "truncated" })).toEqual({ kind: "rejected", reason: "truncated" });
  });

  test("tags that are not valid MessagePack are rejected without an exception", async () => {
    expect(decodeTags(Uint8Array.of(255, 0x81, 0xa4))).toMatchObject({ kind: "rejected" });
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        decodeTags(Uint8Array.of(255, ...bytes));
      }),
    );
  });
});
