/** Several messages in one packet: a count, the length of each message, and then the messages. */

import { readUint16, viewBytes, writeUint16 } from "../base/bytes.ts";
import { assert } from "../base/errors.ts";
import { type Rejected, rejected } from "../base/rejected.ts";
import { compoundPartBytesMax, compoundPartsMax } from "./limits.ts";
import { messageTypes } from "./messages.ts";

/** The bytes that a compound adds once: the type and the count. */
export const compoundOverheadBytes = 2;
/** The bytes that a compound adds for each part: its length. */
export const compoundPartOverheadBytes = 2;

/** Encodes at most 255 parts of at most 65,535 bytes each. */
export function encodeCompound(parts: readonly Uint8Array[]): Uint8Array {
  assert(parts.length <= compoundPartsMax, `a compound of ${parts.length} parts`);
  let offset = compoundOverheadBytes + compoundPartOverheadBytes * parts.length;
  const compound = new Uint8Array(parts.reduce((bytes, part) => bytes + part.length, offset));
  compound[0] = messageTypes.compound;
  compound[1] = parts.length;
  for (const [index, part] of parts.entries()) {
    assert(part.length <= compoundPartBytesMax, `a compound part of ${part.length} bytes`);
    writeUint16(compound, compoundOverheadBytes + compoundPartOverheadBytes * index, part.length);
    compound.set(part, offset);
    offset += part.length;
  }
  return compound;
}

/**
 * Calls `visit` with each part, as a view of `compound` that includes the type byte. Like HashiCorp Serf, it visits the
 * complete parts of a truncated compound. It then returns a rejection for the parts that were cut off.
 */
export function openCompound(compound: Uint8Array, visit: (part: Uint8Array) => void): Rejected | undefined {
  if (compound.length < compoundOverheadBytes) return rejected("truncated", "a compound without a count");
  const count = compound[1]!;
  let offset = compoundOverheadBytes + compoundPartOverheadBytes * count;
  if (compound.length < offset)
    return rejected(
      "truncated",
      `a compound of ${count} parts whose lengths alone exceed its ${compound.length} bytes`,
    );
  for (let index = 0; index < count; index++) {
    const length = readUint16(compound, compoundOverheadBytes + compoundPartOverheadBytes * index);
    if (offset + length > compound.length)
      return rejected("truncated", `a compound with ${count - index} of ${count} parts cut off`);
    visit(viewBytes(compound, offset, offset + length));
    offset += length;
  }
  return undefined;
}
