/** Seals and opens stream messages: optional compression, then encryption as one frame, then the label. */

import { concatBytes, viewBytes, writeUint32 } from "../base/bytes.ts";
import type { Rejected } from "../base/rejected.ts";
import { decrypt, encrypt, encryptedLength } from "./cipher.ts";
import { compress } from "./compression.ts";
import { addLabel, type Label } from "./label.ts";
import { messageTypes } from "./messages.ts";
import { MsgpackWriter } from "./msgpack-writer.ts";
import type { Sealing } from "./packet-envelope.ts";
import { userMessageHeaderSchema } from "./state-exchange.ts";

/**
 * The size of the header of an encrypted stream message: one byte for the type and four for the length, big-endian. The
 * cipher authenticates the header.
 */
export const streamFrameBytes = 5;

/** Encodes a user message for a stream, with its length in front. It is not sealed yet. */
export function encodeStreamUserMessage(payload: Uint8Array): Uint8Array {
  const writer = new MsgpackWriter(32 + payload.length);
  writer.byte(messageTypes.user);
  userMessageHeaderSchema.write(writer, { bytes: payload.length });
  writer.append(payload);
  return writer.finish();
}

/**
 * Seals an encoded message with its type byte. The result is everything that one side of the stream writes. Unlike
 * packets, streams are compressed even if the result is larger.
 */
export function sealStreamMessage(message: Uint8Array, sealing: Sealing): Uint8Array {
  const body = sealing.compress ? compress(message) : message;
  const key = sealing.keys[0];
  if (key === undefined) return addLabel(body, sealing.label);
  const { encryptionVersion, random, label } = sealing;
  const frame = new Uint8Array(streamFrameBytes);
  frame[0] = messageTypes.encrypt;
  writeUint32(frame, 1, encryptedLength(body.length, encryptionVersion));
  const sealed = encrypt(body, key, encryptionVersion, concatBytes(frame, label.name), random);
  return concatBytes(label.header, frame, sealed);
}

/** Decrypts a complete encrypted stream message, given with its header, and returns the inner message. */
export function openStreamFrame(frame: Uint8Array, keys: readonly Uint8Array[], label: Label): Uint8Array | Rejected {
  const associated = concatBytes(viewBytes(frame, 0, streamFrameBytes), label.name);
  return decrypt(viewBytes(frame, streamFrameBytes, frame.length), keys, associated);
}
