import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { utf8Encode } from "../bytes.ts";
import { decodeText } from "./text-encoding.ts";

const sample = '{"node_name": "München 水 🐟"}\r\n';

function utf16(text: string, order: "little" | "big"): Uint8Array {
  const bytes = Buffer.from(text, "utf16le");
  return order === "little" ? bytes : bytes.swap16();
}

function latin1(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

describe("decoding text", () => {
  test.each([
    ["in UTF-8", utf8Encode(sample)],
    ["in UTF-8 with a byte-order mark", utf8Encode(`\ufeff${sample}`)],
    ["in UTF-16, little endian, with a mark", utf16(`\ufeff${sample}`, "little")],
    ["in UTF-16, big endian, with a mark", utf16(`\ufeff${sample}`, "big")],
  ])("text is decoded %s", (_, bytes) => {
    expect(decodeText(bytes)).toEqual({ text: sample });
  });

  test("any Unicode text is decoded unchanged, even if it contains the replacement character", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "grapheme" }), (text) => {
        expect(decodeText(utf8Encode(`x${text}\ufffd`))).toEqual({ text: `x${text}\ufffd` });
        expect(decodeText(utf16(`\ufeffx${text}`, "big"))).toEqual({ text: `x${text}` });
      }),
    );
    expect(decodeText(new Uint8Array(0))).toEqual({ text: "" });
  });
});

describe("rejecting text in other encodings", () => {
  test.each([
    ["in Latin-1", latin1('{"a": "München"}')],
    ["in Latin-1 after a byte-order mark", Uint8Array.of(0xef, 0xbb, 0xbf, 0x41, 0x80)],
    ["in UTF-16, little endian, without a mark", utf16("{}", "little")],
    ["in UTF-16, big endian, without a mark", utf16("{}", "big")],
    ["in UTF-16 that is cut off", utf16("\ufeff{}", "little").subarray(0, 5)],
    ["in UTF-16 with half a character", Uint8Array.of(0xfe, 0xff, 0xd8, 0x00, 0x00, 0x41)],
    ["in UTF-32, little endian", Uint8Array.of(0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0)],
    ["in UTF-32, big endian", Uint8Array.of(0, 0, 0xfe, 0xff, 0, 0, 0, 0x7b)],
    ["that a power failure has filled with zero bytes", utf8Encode("{}\0\0\0")],
  ])("text %s is rejected with the next step", (_, bytes) => {
    expect(decodeText(bytes)).toEqual({ problem: "the text is not UTF-8, or is damaged. Save the file as UTF-8" });
  });

  test("the text decoder never throws on arbitrary bytes", async () => {
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => void decodeText(bytes)));
  });
});
