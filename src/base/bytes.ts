/** Byte strings without Node's Buffer, because the dashboard's page imports this file through `address.ts`. */

export const emptyBytes: Uint8Array = new Uint8Array(0);

const encoder = new TextEncoder();
const lenientDecoder = new TextDecoder("utf-8", { ignoreBOM: true });
const strictDecoder = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true });
const replacementCharacter = "\ufffd";

/**
 * Matches a stray byte. Strings from other systems are not always UTF-8: a tag may be Latin-1. Each byte from 0x80 to
 * 0xFF that is not part of a UTF-8 character is decoded to a lone surrogate, U+DC80 to U+DCFF. Encoding the string
 * restores the byte. Python's "surrogateescape" does the same.
 */
export const strayByte = /([\udc80-\udcff])/u;
const strayByteBase = 0xdc00;

export function hasStrayBytes(text: string): boolean {
  return strayByte.test(text);
}

export function utf8Encode(text: string): Uint8Array {
  if (!hasStrayBytes(text)) return encoder.encode(text);
  const parts = text.split(strayByte);
  return concatBytes(
    ...parts.map((part, i) => (i % 2 === 0 ? encoder.encode(part) : Uint8Array.of(part.charCodeAt(0)))),
  );
}

/**
 * Encodes into `target` from `offset` and returns the number of bytes written. `target` needs space for three bytes per
 * UTF-16 unit.
 */
export function utf8EncodeInto(text: string, target: Uint8Array, offset: number): number {
  if (hasStrayBytes(text)) {
    const bytes = utf8Encode(text);
    target.set(bytes, offset);
    return bytes.length;
  }
  return encoder.encodeInto(text, target.subarray(offset)).written;
}

export function utf8Length(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    // A surrogate pair (2 units) takes 4 bytes. A lone surrogate becomes U+FFFD (3 bytes), unless it is a stray byte.
    const isPair = unit >= 0xd800 && unit < 0xdc00 && (text.charCodeAt(i + 1) & 0xfc00) === 0xdc00;
    if (isPair) {
      bytes += 2;
      i++;
    } else if (unit < 0xdc80 || unit > 0xdcff) {
      bytes += unit < 0x800 ? 1 : 2;
    }
  }
  return bytes;
}

/** Decodes UTF-8. `utf8Encode` restores the same bytes, even if they are not valid UTF-8. */
export function utf8Decode(bytes: Uint8Array): string {
  const text = lenientDecoder.decode(bytes);
  return text.includes(replacementCharacter) ? decodeWithStrayBytes(bytes) : text;
}

function decodeWithStrayBytes(bytes: Uint8Array): string {
  let text = "";
  let runStart = 0;
  for (let at = 0; at < bytes.length;) {
    const length = characterLength(bytes, at);
    if (length === 0) {
      if (runStart < at) text += lenientDecoder.decode(bytes.subarray(runStart, at));
      text += String.fromCharCode(strayByteBase + bytes[at]!);
      runStart = at + 1;
    }
    at += Math.max(1, length);
  }
  return text + lenientDecoder.decode(bytes.subarray(runStart));
}

/** Returns the length of the UTF-8 character that starts at `at`, or 0 if there is none. */
function characterLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  // The bounds of the second byte exclude overlong forms, surrogates and values beyond Unicode.
  const lowest = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
  const highest = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
  const second = bytes[at + 1] ?? 0;
  if (second < lowest || second > highest) return 0;
  for (let i = 2; i < length; i++) if (((bytes[at + i] ?? 0) & 0xc0) !== 0x80) return 0;
  return length;
}

/** Decodes UTF-8. Returns undefined if the bytes are not valid UTF-8. */
export function utf8DecodeStrict(bytes: Uint8Array): string | undefined {
  // The strict decoder is several times slower. It runs only if the lenient one may have replaced something.
  const text = lenientDecoder.decode(bytes);
  if (!text.includes(replacementCharacter)) return text;
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/**
 * Returns a view of part of `bytes` that shares its memory. Unlike `bytes.subarray`, it returns a plain Uint8Array even
 * if `bytes` is a Buffer from a socket. Hot code then sees only one object shape, which V8 optimizes better.
 */
export function viewBytes(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

/** The approximate memory overhead of a copy, in addition to the bytes themselves. */
const copyOverheadBytes = 256;

/** Returns the bytes for long-term storage. A view of a much larger buffer is copied, so that buffer can be freed. */
export function bytesToKeep(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength - bytes.length <= copyOverheadBytes ? bytes : copyBytes(bytes);
}

/** Returns a copy with memory of its own. `slice` is not enough: on a Buffer, it returns a view. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes);
}

const slabBytes = 32 * 1024;
let slab = new ArrayBuffer(0);
let slabFreeBytes = 0;

/**
 * Returns a zeroed array for short-lived data. Small arrays are parts of one shared buffer, because V8 is slow to
 * allocate and collect a buffer for each.
 */
export function transientBytes(length: number): Uint8Array {
  if (length > slabBytes / 8) return new Uint8Array(length);
  if (length > slabFreeBytes) [slab, slabFreeBytes] = [new ArrayBuffer(slabBytes), slabBytes];
  slabFreeBytes -= length;
  return new Uint8Array(slab, slabFreeBytes, length);
}

/** True for a Uint8Array, even one from another JavaScript realm (as in a test runner), where `instanceof` fails. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || Object.prototype.toString.call(value) === "[object Uint8Array]";
}

export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/** Compares bytes. The time depends on the content, so do not use it for secrets. */
export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Reads a big-endian u16. The caller checks the bounds. */
export function readUint16(bytes: Uint8Array, offset: number): number {
  return (bytes[offset]! << 8) | bytes[offset + 1]!;
}

/** Reads a big-endian u32. The caller checks the bounds. */
export function readUint32(bytes: Uint8Array, offset: number): number {
  return ((readUint16(bytes, offset) << 16) | readUint16(bytes, offset + 2)) >>> 0;
}

export function writeUint16(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value >>> 8;
  bytes[offset + 1] = value;
}

export function writeUint32(bytes: Uint8Array, offset: number, value: number): void {
  writeUint16(bytes, offset, value >>> 16);
  writeUint16(bytes, offset + 2, value & 0xffff);
}

export function hexEncode(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += byte.toString(16).padStart(2, "0");
  return text;
}

/** Decodes pairs of hexadecimal digits and skips white space. Returns undefined for any other input. */
export function hexDecode(text: string): Uint8Array | undefined {
  const digits = text.replace(/\s+/g, "");
  if (digits.length % 2 !== 0 || !/^[0-9a-fA-F]*$/.test(digits)) return undefined;
  return Uint8Array.from({ length: digits.length / 2 }, (_, i) => Number.parseInt(digits.slice(2 * i, 2 * i + 2), 16));
}

/** Encodes base64 in the standard alphabet, with padding. */
export function base64Encode(bytes: Uint8Array): string {
  let binary = "";
  for (const byte of bytes) binary += String.fromCharCode(byte);
  return btoa(binary);
}

/** Decodes base64 in the standard alphabet, with padding. Returns undefined for any other input. */
export function base64Decode(text: string): Uint8Array | undefined {
  if (text.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(text)) return undefined;
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}
