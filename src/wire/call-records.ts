/**
 * The wire format for calls that share a channel. Each message of the channel is a batch of records. A record has a
 * kind (1 byte), the number of its call (4 bytes), the length of its body (4 bytes), and the body. If the body does not
 * fit into the batch, its rest follows in later batches, in records of the kind "more".
 */

import { readUint32, utf8Decode, utf8Encode, utf8Length, viewBytes, writeUint32 } from "../base/bytes.ts";
import { isRejected, type Rejected, rejected } from "../base/rejected.ts";
import { callNameBytesMax, decodeCallRequest, encodeCallRequest } from "./call-messages.ts";

export const callsService = "calls";
export const recordHeadBytes = 9;

/** A record's kind is sent as its index in this list. docs/dev/PROTOCOL.md explains each kind. */
export const recordKinds = [
  "ok",
  "failed",
  "no-handler",
  "refused",
  "request",
  "cancel",
  "more",
  "retire",
  "ping",
] as const;
export type RecordKind = (typeof recordKinds)[number];

export interface CallRecord {
  readonly kind: RecordKind;
  readonly id: number;
  /** The remaining length of the body: the bytes in `piece`, plus those that follow in "more" records. */
  readonly length: number;
  /** The part of the body that is in this batch. It is a view of the batch, not a copy. */
  readonly piece: Uint8Array;
}

export function writeRecordHead(batch: Uint8Array, at: number, kind: RecordKind, id: number, length: number): void {
  batch[at] = recordKinds.indexOf(kind);
  writeUint32(batch, at + 1, id);
  writeUint32(batch, at + 5, length);
}

export function decodeRecords(batch: Uint8Array): CallRecord[] | Rejected {
  const records: CallRecord[] = [];
  for (let at = 0; at < batch.length;) {
    if (at + recordHeadBytes > batch.length) return rejected("truncated", "a batch ends within the head of a record");
    const kind = recordKinds[batch[at]!];
    if (kind === undefined) return rejected("unknown-kind", `a record of type ${batch[at]} in a batch of calls`);
    const length = readUint32(batch, at + 5);
    const end = Math.min(batch.length, at + recordHeadBytes + length);
    records.push({ kind, id: readUint32(batch, at + 1), length, piece: viewBytes(batch, at + recordHeadBytes, end) });
    at = end;
  }
  return records;
}

/** The parts of a handler's error that are sent back to the caller. */
export interface HandlerError {
  readonly message: string;
  readonly code?: string | number | undefined;
}

/**
 * Encodes the body of a "failed" record like a `CallRequest`. Its `name` is the error's code as JSON, or empty if the
 * code is too long. Its `payload` is the error's message.
 */
export function encodeHandlerError({ code, message }: HandlerError): Uint8Array {
  const json = JSON.stringify(code) ?? "";
  return encodeCallRequest({ name: utf8Length(json) > callNameBytesMax ? "" : json, payload: utf8Encode(message) });
}

export function decodeHandlerError(body: Uint8Array): HandlerError | Rejected {
  const parts = decodeCallRequest(body);
  if (isRejected(parts)) return parts;
  const message = utf8Decode(parts.payload);
  try {
    const code: unknown = parts.name === "" ? undefined : JSON.parse(parts.name);
    return typeof code === "string" || typeof code === "number" ? { code, message } : { message };
  } catch {
    return rejected("malformed", "the code of an error is not JSON");
  }
}
