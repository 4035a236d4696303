/** The JSON that a typed call carries in both directions. PROTOCOL.md describes it. */

import { isRecord } from "../../api-helpers/arguments.ts";
import { readJson } from "./data.ts";
import { InvalidDataError, type Part } from "./invalid-data.ts";

export interface CallPayload {
  readonly data?: unknown;
  /** Always present, so that the JSON of a call with bytes is not mistaken for a typed call. */
  readonly headers: Readonly<Record<string, string>>;
  /** In an answer: the reasons why the request is invalid. */
  readonly issues?: unknown;
}

const notTypedText = "the other side uses bytes, and not defineCall. Give the typed call a new name";

/** Throws an InvalidDataError if the bytes are not from a typed call. */
export function readCallPayload(part: Part, bytes: Uint8Array): CallPayload {
  const json = readJson(part, bytes);
  if (json.error || !isCallPayload(json.data)) throw new InvalidDataError(part, [{ message: notTypedText }]);
  return json.data;
}

function isCallPayload(value: unknown): value is CallPayload {
  const headers = isRecord(value) && value["headers"];
  return isRecord(headers) && Object.values(headers).every((header) => typeof header === "string");
}
