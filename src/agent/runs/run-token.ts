/**
 * The secret by which the script of a deploy proves itself after it has changed to another user. Only the script's
 * environment has it. The record has its hash, for the next process of the agent.
 */

import { randomBytes } from "node:crypto";
import { utf8Encode } from "../../base/bytes.ts";
import { hashOf } from "../../rpc/signed-requests.ts";
import type { StoredRun } from "./run-records.ts";

const prefix = "serf-run-token-";
const digits = 32;
const secretPart = new RegExp(`(?<=${prefix})[0-9a-f]{1,${digits}}`, "g");

/** Returns a new token, and notes its hash in the record. */
export function issueToken(record: StoredRun): string {
  const token = prefix + randomBytes(digits / 2).toString("hex");
  record.tokenHash = hashOf(utf8Encode(token));
  return token;
}

/** A script that 0.6.0 has started has no token. Its deploy stays open, so that an upgrade does not fail it. */
export function acceptsToken({ phase, tokenHash }: StoredRun, token: string): boolean {
  return tokenHash === undefined ? phase === "running" : tokenHash === hashOf(utf8Encode(token));
}

/** Returns a filter for the chunks of one output. All clients can read that, and a script may print its environment. */
export function createTokenMask(): (chunk: Uint8Array) => Uint8Array {
  let text = "";
  return (chunk) => {
    const before = text.slice(-(prefix.length + digits));
    text = before + Buffer.from(chunk).toString("latin1");
    const masked = text.replace(secretPart, (secret) => "*".repeat(secret.length));
    return masked === text ? chunk : Buffer.from(masked.slice(before.length), "latin1");
  };
}
