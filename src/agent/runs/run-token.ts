/**
 * The token with which a deploy's script authenticates itself, even after it has changed to another user. Only the
 * script's environment has the token. The run's record has a hash, so the token stays valid if the agent restarts.
 */

import { randomBytes } from "node:crypto";
import { utf8Encode } from "../../base/bytes.ts";
import { sha256Hex } from "../../rpc/signed-requests.ts";
import type { StoredRun } from "./run-records.ts";

const tokenPrefix = "serf-run-token-";
const tokenDigits = 32;
const secretPart = new RegExp(`(?<=${tokenPrefix})[0-9a-f]{1,${tokenDigits}}`, "g");

/** Returns a new token, and notes its hash in the record. */
export function issueToken(record: StoredRun): string {
  const token = tokenPrefix + randomBytes(tokenDigits / 2).toString("hex");
  record.tokenHash = sha256Hex(utf8Encode(token));
  return token;
}

/** Whether the token is that of the run's script. */
export function acceptsToken({ tokenHash }: StoredRun, token: string): boolean {
  return tokenHash === sha256Hex(utf8Encode(token));
}

/**
 * Returns a function that masks tokens in the successive chunks of a script's output. All clients can read the output,
 * and a script may print its environment.
 */
export function createTokenMask(): (chunk: Uint8Array) => Uint8Array {
  let text = "";
  return (chunk) => {
    const before = text.slice(-(tokenPrefix.length + tokenDigits));
    text = before + Buffer.from(chunk).toString("latin1");
    const masked = text.replace(secretPart, (secret) => "*".repeat(secret.length));
    return masked === text ? chunk : Buffer.from(masked.slice(before.length), "latin1");
  };
}
