/** Adds and checks a CRC-32 (IEEE) in front of a packet. A receiver needs protocol 5 or higher to read it. */

import { crc32 } from "node:zlib";
import { readUint32, viewBytes, writeUint32 } from "../base/bytes.ts";
import { type Rejected, rejected } from "../base/rejected.ts";
import { messageTypes } from "./messages.ts";

/** The bytes that a checksum adds to a packet: one for the message type, and four for the CRC-32, big-endian. */
export const checksumOverheadBytes = 5;

export function addChecksum(packet: Uint8Array): Uint8Array {
  const checked = new Uint8Array(checksumOverheadBytes + packet.length);
  checked[0] = messageTypes.crc;
  writeUint32(checked, 1, crc32(packet));
  checked.set(packet, checksumOverheadBytes);
  return checked;
}

/** Checks and removes the checksum. If the packet has no checksum, returns the packet unchanged. */
export function removeChecksum(packet: Uint8Array): Uint8Array | Rejected {
  if (packet[0] !== messageTypes.crc) return packet;
  if (packet.length < checksumOverheadBytes) return rejected("truncated", `a checksum in ${packet.length} bytes`);
  const expected = readUint32(packet, 1);
  const content = viewBytes(packet, checksumOverheadBytes, packet.length);
  const actual = crc32(content);
  if (actual !== expected)
    return rejected("bad-checksum", `the packet's CRC is ${actual.toString(16)}, it says ${expected.toString(16)}`);
  return content;
}
