/** Decodes text files in the encodings that common editors use. */

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** The text without its byte-order mark, or the reason why the bytes cannot be decoded, with the next step. */
export type DecodedText = { readonly text: string } | { readonly problem: string };

const undecodable = { problem: "the text is not UTF-8, or is damaged. Save the file as UTF-8" };

/**
 * Decodes UTF-8, and UTF-16 with a byte-order mark. Any other encoding is an error, because a guess could silently
 * change names.
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  try {
    const text = new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: true }).decode(bytes);
    // No text has zero characters. They come from UTF-32, from UTF-16 without a mark, or from a power failure.
    return text.includes("\0") ? undecodable : { text };
  } catch {
    return undecodable;
  }
}
