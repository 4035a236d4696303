import { describe, expect, test } from "vitest";
import {
  base64Decode,
  base64Encode,
  bytesEqual,
  bytesToKeep,
  concatBytes,
  hexDecode,
  hexEncode,
  readUint16,
  readUint32,
  utf8Decode,
  utf8DecodeStrict,
  utf8Encode,
  utf8EncodeInto,
  utf8Length,
  viewBytes,
  writeUint16,
  writeUint32,
} from "./bytes.ts";

describe("bytes", () => {
  test("bytesToKeep copies a view only if it would retain a much larger buffer", () => {
    const alone = new Uint8Array(100);
    expect(bytesToKeep(alone)).toBe(alone);
    const most = alone.subarray(10, 60);
    expect(bytesToKeep(most)).toBe(most);
    const one = new Uint8Array(1_400).fill(7).subarray(10, 60);
    expect(bytesToKeep(one).buffer.byteLength).toBe(50);
    expect(bytesToKeep(one)).toEqual(one);
  });

  test("byte arrays are concatenated and compared by content", () => {
    const whole = concatBytes(Uint8Array.of(1), new Uint8Array(0), Uint8Array.of(2, 3));
    expect(whole).toEqual(Uint8Array.of(1, 2, 3));
    expect(bytesEqual(whole, Uint8Array.of(1, 2, 3))).toBe(true);
    expect(bytesEqual(whole, Uint8Array.of(1, 2))).toBe(false);
    expect(bytesEqual(whole, Uint8Array.of(1, 2, 4))).toBe(false);
  });

  test("viewBytes returns a plain Uint8Array without copying, even for a Buffer", () => {
    const buffer = Buffer.from([1, 2, 3, 4]).subarray(1);
    const view = viewBytes(buffer, 1, 3);
    expect(view.constructor).toBe(Uint8Array);
    expect(view).toEqual(Uint8Array.of(3, 4));
    expect(view.buffer).toBe(buffer.buffer);
  });

  test("big-endian integers are written and read back over their whole range", () => {
    const bytes = new Uint8Array(5);
    for (const value of [0, 1, 0x7fff_ffff, 0x8000_0000, 0xffff_ffff]) {
      writeUint32(bytes, 1, value);
      expect(readUint32(bytes, 1)).toBe(value);
    }
    writeUint16(bytes, 0, 0x1234);
    expect(bytes.subarray(0, 2)).toEqual(Uint8Array.of(0x12, 0x34));
    expect(readUint16(bytes, 0)).toBe(0x1234);
  });

  test("bytes survive hex and base64 encoding, and invalid hex or base64 is rejected", () => {
    const bytes = Uint8Array.from({ length: 256 }, (_, i) => i);
    expect(hexDecode(hexEncode(bytes))).toEqual(bytes);
    expect(base64Decode(base64Encode(bytes))).toEqual(bytes);
    expect(hexDecode("0a FF\n00")).toEqual(Uint8Array.of(10, 255, 0));
    for (const bad of ["0", "0g", "zz"]) expect(hexDecode(bad)).toBeUndefined();
    for (const bad of ["A", "AAA", "AA=A", "A===", "AA-_", "AAAA\n"]) expect(base64Decode(bad)).toBeUndefined();
  });

  test("strict UTF-8 decoding accepts valid text and rejects invalid bytes", () => {
    expect(utf8DecodeStrict(utf8Encode("grün \ufffd 🐟"))).toBe("grün \ufffd 🐟");
    expect(utf8DecodeStrict(Uint8Array.of(0xef, 0xbb, 0xbf, 65))).toBe("\ufeffA");
    for (const bad of [[0xff], [0xc3], [0xc0, 0x80], [0xed, 0xa0, 0x80]])
      expect(utf8DecodeStrict(Uint8Array.from(bad))).toBeUndefined();
  });

  test("bytes that are not valid UTF-8 survive decoding to a string and encoding again", () => {
    const samples = [
      "47 72 fc 6e",
      "ff",
      "c3",
      "c0 80",
      "e0 80 80",
      "ed b3 bc",
      "f0 80 80 80",
      "f4 90 80 80",
      "e2 82 41",
      "f0 9f 90",
    ];
    for (const sample of samples) {
      const bytes = hexDecode(sample)!;
      expect(utf8Encode(utf8Decode(bytes))).toEqual(bytes);
    }
    expect(utf8Decode(hexDecode("47 72 fc 6e c3 bc ef bf bd")!)).toBe("Gr\udcfcnü\ufffd");
    const every = Uint8Array.from({ length: 65_536 }, (_, i) => (i % 2 === 0 ? i >> 8 : i & 0xff));
    expect(bytesEqual(utf8Encode(utf8Decode(every)), every)).toBe(true);
  });

  test("utf8Length equals the length of the encoded string, even with lone surrogates", () => {
    for (const text of ["", "a", "ä", "€", "🐟", "\ud800", "\udc00\ud800", "Gr\udcfcn", "\udcfc\udc80🐟"]) {
      expect(utf8Length(text)).toBe(utf8Encode(text).length);
      expect(utf8EncodeInto(text, new Uint8Array(20), 2)).toBe(utf8Encode(text).length);
    }
  });
});
