/** The payloads of the queries that change or list keys, and of their answers. */

import { boolean, bytes, field, list, looseText, nullable, struct, type Value } from "../../wire/schema.ts";

/** The first byte of the payloads. */
export const keyMessageTypes = { request: 7, response: 8 } as const;

/** The payload of a key query. The key is empty in the query that lists keys. */
export const keyRequest = struct({ key: field("Key", bytes) });

export const keyResponse = struct({
  /** If false, the message has the reason. */
  succeeded: field("Result", boolean),
  message: field("Message", looseText),
  /** In base64 for `list-keys`, nil in all other answers. */
  keys: field("Keys", nullable(list(looseText))),
  primaryKey: field("PrimaryKey", looseText),
});

export type KeyResponse = Value<typeof keyResponse>;

export function encodeKeyResponse(response: KeyResponse): Uint8Array {
  return keyResponse.encode(response, keyMessageTypes.response);
}
