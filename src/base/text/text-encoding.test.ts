import fc from "fast-check";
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
    ["in UTF-8 with two of them", utf8Encode(`\ufeff\ufeff${sample}`)],
    ["in UTF-16, little endian, with a mark", utf16(`\ufeff${sample}`, "little")],
    ["in UTF-16, big endian, with a mark", utf16(`\ufeff${sample}`, "big")],
    ["in UTF-16, little endian, without a mark", utf16(sample, "little")],
    ["in UTF-16, big endian, without a mark", utf16(sample, "big")],
  ])("text is decoded %s", (_, bytes) => {
    expect(decodeText(bytes)).toEqual({ text: sample });
  });

  test("any Unicode text is decoded unchanged, even if it contains the replacement character", () => {
    fc.assert(
      fc.property(fc.string({ unit: "grapheme" }), (text) => {
        expect(decodeText(utf8Encode(`x${text}\ufffd`))).toEqual({ text: `x${text}\ufffd` });
        expect(decodeText(utf16(`\ufeffx${text}`, "big"))).toEqual({ text: `x${text}` });
      }),
    );
    expect(decodeText(new Uint8Array(0))).toEqual({ text: "" });
  });

  test("text with zero bytes that do not indicate UTF-16 is decoded as UTF-8", () => {
    expect(decodeText(utf8Encode("a\0b"))).toEqual({ text: "a\0b" });
    expect(decodeText(utf8Encode("a\0b\0\0\0"))).toEqual({ text: "a\0b\0\0\0" });
    expect(decodeText(new Uint8Array(4))).toEqual({ text: "\0\0\0\0" });
  });
});

describe("rejecting text in other encodings", () => {
  test.each([
    [latin1('{\n  "a": "München"}'), "FC", "line 2, column 10"],
    [latin1("café"), "E9", "line 1, column 4"],
    [Uint8Array.of(0xef, 0xbb, 0xbf, 0x41, 0x80), "80", "line 1, column 2"],
    [Uint8Array.of(0xef, 0xbf, 0xbd, 0x0a, 0xc3, 0xbc, 0xe4), "E4", "line 2, column 2"],
  ])("text that is not UTF-8 is rejected with the first invalid byte and its position", (bytes, byte, place) => {
    expect(decodeText(bytes)).toEqual({
      problem: `the text is not UTF-8 but an older encoding, such as Latin-1 or Windows-1252 (byte 0x${byte} at ${place}). Save the file as UTF-8`,
    });
  });

  test("UTF-32 and damaged UTF-16 text is rejected with the name of the encoding", () => {
    expect(decodeText(Uint8Array.of(0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0))).toEqual({
      problem: "the text is UTF-32. Save the file as UTF-8",
    });
    const damaged = { problem: "the text is UTF-16, and damaged or cut off. Save the file as UTF-8" };
    expect(decodeText(utf16("\ufeff{}", "little").subarray(0, 5))).toEqual(damaged);
    expect(decodeText(Uint8Array.of(0xfe, 0xff, 0xd8, 0x00, 0x00, 0x41))).toEqual(damaged);
  });

  test("the text decoder never throws on arbitrary bytes", () => {
    fc.assert(fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => void decodeText(bytes)));
  });
});
