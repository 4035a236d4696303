/**
 * The label of a cluster, in front of each packet and stream: the byte 244, a length and the label. It prevents
 * clusters from merging by accident.
 */

import { bytesEqual, concatBytes, emptyBytes, utf8Decode, utf8Encode, viewBytes } from "../base/bytes.ts";
import { SerfError } from "../base/errors.ts";
import { type Rejected, rejected } from "../base/rejected.ts";
import { labelBytesMax } from "./limits.ts";
import { messageTypes } from "./messages.ts";

/** An encoded label. It is empty if the cluster has no label. */
export interface Label {
  /** The label in UTF-8. The cipher authenticates it. */
  readonly name: Uint8Array;
  /** The bytes in front of each packet and stream. */
  readonly header: Uint8Array;
  /** If true, incoming data must have no label, because a proxy in front of this node checks and removes the label. */
  readonly skipInboundCheck: boolean;
}

/** Throws INVALID_OPTION for a label of more than 255 bytes. */
export function createLabel(text: string, skipInboundCheck = false): Label {
  const name = utf8Encode(text);
  if (name.length > labelBytesMax)
    throw new SerfError("INVALID_OPTION", `option "label" must be at most ${labelBytesMax} bytes, is ${name.length}`);
  const header = name.length === 0 ? emptyBytes : concatBytes(Uint8Array.of(messageTypes.label, name.length), name);
  return { name, header, skipInboundCheck };
}

export function addLabel(packet: Uint8Array, label: Label): Uint8Array {
  return label.header.length === 0 ? packet : concatBytes(label.header, packet);
}

/** Checks and removes the label of a packet. */
export function removeLabel(packet: Uint8Array, label: Label): Uint8Array | Rejected {
  const length = labelHeaderLength(packet);
  if (typeof length !== "number") return length;
  if (length > packet.length)
    return rejected("truncated", `a label of ${length - 2} bytes in a packet of ${packet.length}`);
  const problem = checkLabel(packet, length, label);
  if (problem !== undefined) return problem;
  return length === 0 ? packet : viewBytes(packet, length, packet.length);
}

/**
 * Returns the length of the label header at the start of `bytes`, or 0 if there is no label. If the result exceeds
 * `bytes.length`, the caller must wait for more bytes. An empty label is rejected, because no node sends one.
 */
export function labelHeaderLength(bytes: Uint8Array): number | Rejected {
  if (bytes[0] !== messageTypes.label) return 0;
  if (bytes.length < 2) return 2;
  return bytes[1] === 0 ? rejected("wrong-label", "a label header without a label") : 2 + bytes[1]!;
}

/** Compares the header, the first `length` bytes of `bytes`, with the expected label. */
export function checkLabel(bytes: Uint8Array, length: number, label: Label): Rejected | undefined {
  const found = length === 0 ? emptyBytes : viewBytes(bytes, 2, length);
  if (label.skipInboundCheck)
    return length === 0 ? undefined : rejected("wrong-label", `label "${utf8Decode(found)}" where none was expected`);
  if (bytesEqual(found, label.name)) return undefined;
  if (length === 0) return rejected("wrong-label", `no label, expected "${utf8Decode(label.name)}"`);
  return rejected("wrong-label", `label "${utf8Decode(found)}", expected "${utf8Decode(label.name)}"`);
}
