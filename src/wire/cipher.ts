/**
 * AES-GCM with keys of 16, 24 or 32 bytes. A sealed message has a version, a nonce, the ciphertext and a tag. Version 0
 * pads the plain text to the cipher's block size (PKCS #7), although GCM needs no padding. Version 1 does not pad.
 */

import {
  type CipherGCMTypes,
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  type DecipherGCM,
  type KeyObject,
} from "node:crypto";
import { emptyBytes, viewBytes, writeUint32 } from "../base/bytes.ts";
import { assert } from "../base/errors.ts";
import type { Random } from "../base/host.ts";
import { type Rejected, rejected } from "../base/rejected.ts";

export type EncryptionVersion = 0 | 1;

const versionBytes = 1;
const nonceBytes = 12;
export const tagBytes = 16;
const blockBytes = 16;
const plainStart = versionBytes + nonceBytes;

/** True for the key lengths of AES-128, AES-192 and AES-256. */
export function isKeyLength(bytes: number): boolean {
  return bytes === 16 || bytes === 24 || bytes === 32;
}

/** The most bytes that encryption adds to a message. Senders subtract them from the packet size. */
export function encryptionOverheadBytes(version: EncryptionVersion): number {
  return plainStart + tagBytes + (version === 0 ? blockBytes : 0);
}

/** The exact length of `plainBytes` bytes after encryption. */
export function encryptedLength(plainBytes: number, version: EncryptionVersion): number {
  const padding = version === 0 ? blockBytes - (plainBytes % blockBytes) : 0;
  return plainStart + plainBytes + padding + tagBytes;
}

/** `associated` is GCM's additional authenticated data. It is not sent, but decryption needs the same value. */
export function encrypt(
  plain: Uint8Array,
  key: Uint8Array,
  version: EncryptionVersion,
  associated: Uint8Array,
  random: Random,
): Uint8Array {
  const sealed = new Uint8Array(encryptedLength(plain.length, version));
  sealed[0] = version;
  const nonce = random.fill(sealed.subarray(versionBytes, plainStart));
  const cipher = createCipheriv(algorithmOf(key), key, nonce, { authTagLength: tagBytes });
  if (associated.length > 0) cipher.setAAD(associated);
  const tagStart = sealed.length - tagBytes;
  sealed.set(cipher.update(version === 0 ? pad(plain) : plain), plainStart);
  cipher.final();
  sealed.set(cipher.getAuthTag(), tagStart);
  return sealed;
}

/** Decrypts with the first key that fits. The result shares no memory with `sealed`. */
export function decrypt(
  sealed: Uint8Array,
  keys: readonly Uint8Array[],
  associated: Uint8Array,
): Uint8Array | Rejected {
  const version = sealed[0];
  if (version === undefined) return rejected("truncated", "nothing to decrypt");
  if (version > 1) return rejected("not-encrypted", "the message is not encrypted");
  if (sealed.length < encryptedLength(0, version as EncryptionVersion))
    return rejected("truncated", `${sealed.length} bytes are too few to be encrypted`);
  for (const key of keys) {
    const plain = decryptWith(sealed, key, associated);
    if (plain !== undefined) return version === 0 ? unpad(plain) : plain;
  }
  return rejected("undecryptable", "the member uses a different encryption key");
}

function decryptWith(sealed: Uint8Array, key: Uint8Array, associated: Uint8Array): Uint8Array | undefined {
  const nonce = viewBytes(sealed, versionBytes, plainStart);
  const decipher = createDecipheriv(algorithmOf(key), key, nonce, { authTagLength: tagBytes });
  return decipherFrom(plainStart, sealed, decipher, associated);
}

function decipherFrom(
  start: number,
  sealed: Uint8Array,
  decipher: DecipherGCM,
  associated: Uint8Array,
): Uint8Array | undefined {
  const tagStart = sealed.length - tagBytes;
  decipher.setAuthTag(viewBytes(sealed, tagStart, sealed.length));
  if (associated.length > 0) decipher.setAAD(associated);
  const plain = decipher.update(viewBytes(sealed, start, tagStart));
  try {
    decipher.final();
  } catch {
    // The tag does not match. Node reports this only with an exception.
    return undefined;
  }
  return viewBytes(plain, 0, plain.length);
}

/**
 * AES-256-GCM for a sequence of messages, with each message's number as its nonce. The sequence has its own key:
 * HMAC-SHA256 of `context` under a key of the cluster. Using the cluster's key with random nonces would be safe for
 * only 2^32 messages, and calls between members can reach that number in a day.
 */
export class SequenceCipher {
  private readonly context: Uint8Array;
  private readonly derived = new WeakMap<Uint8Array, KeyObject>();
  private readonly nonce = new Uint8Array(nonceBytes);

  /** `context` must be unique. Two sequences with the same context would use the same key with the same nonces. */
  constructor(context: Uint8Array) {
    this.context = context;
  }

  /** Returns the ciphertext and the tag. */
  seal(number: number, associated: Uint8Array, plain: Uint8Array, key: Uint8Array): [Uint8Array, Uint8Array] {
    const cipher = createCipheriv("aes-256-gcm", this.derive(key), this.nonceOf(number));
    const sealed = cipher.setAAD(associated).update(plain);
    cipher.final();
    return [sealed, cipher.getAuthTag()];
  }

  /** Decrypts `sealed`, which must be the ciphertext followed by the whole tag. The result has its own memory. */
  open(number: number, associated: Uint8Array, sealed: Uint8Array, keys: readonly Uint8Array[]): Uint8Array | Rejected {
    for (const key of keys) {
      const decipher = createDecipheriv("aes-256-gcm", this.derive(key), this.nonceOf(number));
      const plain = decipherFrom(0, sealed, decipher, associated);
      if (plain !== undefined) return plain;
    }
    return rejected("undecryptable", "a frame was changed on its way, or has a different encryption key");
  }

  private derive(key: Uint8Array): KeyObject {
    if (!this.derived.has(key))
      this.derived.set(key, createSecretKey(createHmac("sha256", key).update(this.context).digest()));
    return this.derived.get(key)!;
  }

  private nonceOf(number: number): Uint8Array {
    writeUint32(this.nonce, 4, Math.floor(number / 2 ** 32));
    writeUint32(this.nonce, 8, number >>> 0);
    return this.nonce;
  }
}

function pad(plain: Uint8Array): Uint8Array {
  const padding = blockBytes - (plain.length % blockBytes);
  const padded = new Uint8Array(plain.length + padding).fill(padding);
  padded.set(plain);
  return padded;
}

function unpad(padded: Uint8Array): Uint8Array | Rejected {
  const padding = padded.at(-1) ?? 0;
  if (padding < 1 || padding > blockBytes || padding > padded.length)
    return rejected("malformed", `padding of ${padding} bytes in ${padded.length}`);
  return padding === padded.length ? emptyBytes : viewBytes(padded, 0, padded.length - padding);
}

function algorithmOf(key: Uint8Array): CipherGCMTypes {
  assert(isKeyLength(key.length), `a key of ${key.length} bytes`);
  return key.length === 16 ? "aes-128-gcm" : key.length === 24 ? "aes-192-gcm" : "aes-256-gcm";
}
