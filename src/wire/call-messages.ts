/** The messages of calls on a channel. Encoding copies the payload, and decoding returns a view. */

import { concatBytes, utf8Decode, utf8Encode, viewBytes } from "../base/bytes.ts";
import { type Rejected, rejected } from "../base/rejected.ts";

/** The service of 0.3.0, whose channels carry one call at a time. See also `call-records`. */
export const lineService = "call";
export const callNameBytesMax = 255;

export interface CallRequest {
  readonly name: string;
  readonly payload: Uint8Array;
}

/** The wire value is the index. The payload of "failed" and "refused" is the reason. Only the first two ran a handler. */
const statuses = ["ok", "failed", "no-handler", "refused"] as const;

export interface CallAnswer {
  readonly status: (typeof statuses)[number];
  readonly payload: Uint8Array;
}

export function encodeCallRequest({ name, payload }: CallRequest): Uint8Array {
  const nameBytes = utf8Encode(name);
  return concatBytes(Uint8Array.of(nameBytes.length), nameBytes, payload);
}

export function decodeCallRequest(message: Uint8Array): CallRequest | Rejected {
  const nameEnd = 1 + (message[0] ?? 0);
  if (nameEnd > message.length) return rejected("truncated", "a call ends within its name");
  return { name: utf8Decode(viewBytes(message, 1, nameEnd)), payload: viewBytes(message, nameEnd, message.length) };
}

export function encodeCallAnswer({ status, payload }: CallAnswer): Uint8Array {
  return concatBytes(Uint8Array.of(statuses.indexOf(status)), payload);
}

export function decodeCallAnswer(message: Uint8Array): CallAnswer | Rejected {
  const status = statuses[message[0] ?? -1];
  if (status === undefined) return rejected("unknown-kind", `an answer with status ${message[0]}`);
  return { status, payload: viewBytes(message, 1, message.length) };
}
