import { utf8DecodeStrict } from "../../base/bytes.ts";

/** JSON that every language can read: a byte of a name or tag that is not UTF-8 becomes U+FFFD. */
export function toJson(value: unknown): string {
  const text = JSON.stringify(value);
  // Replaces the escapes of lone surrogates. Every other escape is matched whole too, so that an escaped backslash
  // followed by "ud" is not mistaken for a surrogate.
  return text.includes("\\ud")
    ? text.replace(/\\ud...|\\./g, (found) => (found.startsWith("\\ud") ? "\\ufffd" : found))
    : text;
}

/** Returns a payload as text, and also in base64 if it is not valid UTF-8. */
export function payloadJson(bytes: Uint8Array): { readonly payload: string; readonly payloadBase64?: string } {
  const payload = utf8DecodeStrict(bytes);
  if (payload !== undefined) return { payload };
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return { payload: buffer.toString(), payloadBase64: buffer.toString("base64") };
}
