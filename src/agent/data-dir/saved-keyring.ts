/**
 * The keyring in an agent's data directory. `encrypt_key` starts it, and `serf keys` changes it.
 *
 * After a rotation, the configuration may still have any former primary key. An operator may also have put a new key
 * there, which must take effect. To tell these apart, the file has a hash of each key that was ever the primary one.
 */

import { createHash } from "node:crypto";
import { dirname, join } from "node:path";
import * as v from "valibot";
import { base64Decode, base64Encode } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import type { Logger } from "../../base/host.ts";
import { describeFileFailure } from "../../host/file-failure.ts";
import { readJsonFile } from "../../host/json-file.ts";
import { makePrivateDirectory, writeFileWhole } from "../../host/replace-file.ts";
import { isKeyLength } from "../../wire/cipher.ts";
import { mayWrite } from "./claim.ts";

const savedKey = v.pipe(
  v.string(),
  v.transform((text) => base64Decode(text) ?? new Uint8Array()),
  v.check((key) => isKeyLength(key.length)),
);
const savedKeyring = v.object({
  version: v.literal(1),
  keys: v.pipe(v.array(savedKey), v.nonEmpty()),
  primary_hashes: v.array(v.string()),
});

/** The keys that an agent starts with. */
export interface RestoredKeys {
  /** The primary key comes first. Without keys, the node does not encrypt. */
  readonly keys: readonly Uint8Array[];
  /** Saves changed keys, and returns the problem if that fails. Absent if the agent has no place for them. */
  readonly saveKeys?: (keys: readonly Uint8Array[]) => string | undefined;
}

/** Without ".json", because the directory may also be the one of the configuration. */
export function savedKeyringPath(dataDir: string): string {
  return join(dataDir, "keyring");
}

/**
 * `given` is the key of the configuration, if it has one. Writes nothing before the first change, so a start with a
 * wrong key destroys nothing. Throws STATE_FILE_FAILED.
 */
export function openSavedKeyring(dataDir: string, given: Uint8Array | undefined, logger: Logger): RestoredKeys {
  const path = savedKeyringPath(dataDir);
  const saved = read(path);
  const continueWith = (keys: readonly Uint8Array[], hashes: readonly string[]): RestoredKeys => {
    const primaryHashes = new Set([...hashes, hash(keys[0]!)]);
    return { keys, saveKeys: (changed) => write(path, changed, primaryHashes.add(hash(changed[0]!))) };
  };
  if (saved === undefined) {
    if (given === undefined) return { keys: [] };
    return mayWrite(dataDir) ? continueWith([given], []) : { keys: [given] };
  }
  if (given === undefined) {
    warnOfUnconfiguredKeys(path, logger);
    return continueWith(saved.keys, saved.primary_hashes);
  }

  const givenHash = hash(given);
  const wasPrimary = saved.primary_hashes.includes(givenHash);
  const others = saved.keys.filter((key) => hash(key) !== givenHash);
  if (!wasPrimary && others.length === saved.keys.length) {
    logger.log("WARN", `agent: encrypt_key is a new key. The keys in ${path} are not used`);
    return continueWith([given], []);
  }
  const keys = wasPrimary ? saved.keys : [given, ...others];
  logger.log("INFO", `agent: Restored keyring with ${keys.length} keys from ${path}`);
  if (hash(keys[0]!) !== givenHash)
    logger.log("WARN", "agent: encrypt_key is a former key. Set it to the primary key, so that new members can join");
  return continueWith(keys, saved.primary_hashes);
}

export function warnOfUnconfiguredKeys(path: string, logger: Logger): void {
  const advice = "To run without encryption, delete this file";
  logger.log("WARN", `agent: No key is configured, so the agent encrypts with the keys in ${path}. ${advice}`);
}

function hash(key: Uint8Array): string {
  return createHash("sha256").update(key).digest("hex");
}

function read(path: string): v.InferOutput<typeof savedKeyring> | undefined {
  let problem: string;
  try {
    const json = readJsonFile(path);
    const parsed = v.safeParse(savedKeyring, "value" in json ? json.value : undefined);
    if (parsed.success) return parsed.output;
    problem = `${path}: ${"problem" in json ? json.problem : "not a saved keyring of version 1"}`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    problem = describeFileFailure(error);
  }
  throw new SerfError("STATE_FILE_FAILED", `Failed to read the saved keyring: ${problem}`, {
    hint: "Copy the file from a working member, or delete it to start with encrypt_key alone, or without encryption.",
  });
}

function write(path: string, keys: readonly Uint8Array[], primaryHashes: ReadonlySet<string>): string | undefined {
  const content = { version: 1, keys: keys.map(base64Encode), primary_hashes: [...primaryHashes] };
  let problem: string | undefined;
  try {
    makePrivateDirectory(dirname(path));
    problem = writeFileWhole(path, `${JSON.stringify(content, undefined, 2)}\n`, 0o600);
  } catch (error) {
    problem = describeFileFailure(error);
  }
  return problem && `Failed to write keyring file: ${problem}`;
}
