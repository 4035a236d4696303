/** The compressed bytes of another message, and the number of the algorithm. Only LZW is defined. */

import { isRejected, type Rejected, rejected } from "../base/rejected.ts";
import { compressLzw, LzwCodes, LzwInflater } from "./lzw.ts";
import { messageTypes } from "./messages.ts";
import { bytes, field, type Schema, struct, u8 } from "./schema.ts";

export interface Compressed {
  readonly algorithm: number;
  readonly bytes: Uint8Array;
}

const lzwAlgorithm = 0;
/** The LZW code table that all calls of `decompress` reuse. This is safe because each call is synchronous. */
const sharedCodes = new LzwCodes();

export const compressedSchema: Schema<Compressed> = struct({
  algorithm: field("Algo", u8),
  bytes: field("Buf", bytes),
});

/** Compresses a message with its type byte. The result can be longer than the input. */
export function compress(message: Uint8Array): Uint8Array {
  return compressedSchema.encode({ algorithm: lzwAlgorithm, bytes: compressLzw(message) }, messageTypes.compress);
}

/**
 * Inflates a compressed message with its type byte. Returns the inner message, which has at most `bytesMax` bytes. The
 * inner message can be empty, which the decoder then rejects.
 */
export function decompress(message: Uint8Array, bytesMax: number): Uint8Array | Rejected {
  const compressed = compressedSchema.decode(message, 1);
  if (isRejected(compressed)) return compressed;
  const inflater = createInflater(compressed, bytesMax, sharedCodes);
  if (isRejected(inflater)) return inflater;
  return inflater.advance(bytesMax + 1) ?? inflater.result();
}

/** Creates an inflater, which can decompress a large message in several steps. Rejects any algorithm but LZW. */
export function createInflater(compressed: Compressed, bytesMax: number, codes?: LzwCodes): LzwInflater | Rejected {
  if (compressed.algorithm !== lzwAlgorithm)
    return rejected("unknown-kind", `compression algorithm ${compressed.algorithm}`);
  return new LzwInflater(compressed.bytes, bytesMax, codes);
}
