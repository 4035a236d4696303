import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { isProgram } from "../../base/cluster/services.ts";
import { SerfError } from "../../base/errors.ts";
import { isRejected, type Rejected } from "../../base/rejected.ts";
import { looseText, map } from "../../wire/schema.ts";
import type { Tags } from "./member.ts";

export const encodedTagsBytesMax = 512;

/** The first byte of encoded tags. Protocol 2 sends a role as plain text, which cannot begin with this byte. */
const magic = 255;

const tagMap = map(looseText);

/** The first protocol version with tags. Before it, a member has only a role, as plain text. */
const tagsSince = 3;

export function encodeTags(tags: Tags, protocolVersion: number): Uint8Array {
  if (protocolVersion < tagsSince) return utf8Encode(roleOf(tags));
  return tagMap.encode(new Map(Object.entries(tags)), magic);
}

/** Returns the tags. Throws TAGS_TOO_LARGE. */
export function checkTags(tags: Tags, protocolVersion: number): Tags {
  if (encodeTags(tags, protocolVersion).length <= encodedTagsBytesMax) return tags;
  throw new SerfError("TAGS_TOO_LARGE", `Encoded length of tags exceeds limit of ${encodedTagsBytesMax} bytes`);
}

/**
 * Decodes a member's tags. Bytes that do not begin with `magic` are a role in plain text. Empty bytes are an empty
 * role, as in HashiCorp Serf.
 */
export function decodeTags(meta: Uint8Array): { readonly tags: Tags } | Rejected {
  if (meta[0] !== magic) return { tags: { role: utf8Decode(meta) } };
  const decoded = tagMap.decode(meta, 1);
  // Object.fromEntries also accepts a tag named __proto__.
  return isRejected(decoded) ? decoded : { tags: Object.fromEntries(decoded) };
}

const programMetas = new WeakMap<Uint8Array, boolean>();

/** Whether encoded tags mark an attached program. Cached, because each probing round checks all members. */
export function hasProgramTag(meta: Uint8Array): boolean {
  if (!programMetas.has(meta)) {
    const decoded = decodeTags(meta);
    programMetas.set(meta, !isRejected(decoded) && isProgram(decoded));
  }
  return programMetas.get(meta)!;
}

function roleOf(tags: Tags): string {
  return new Map(Object.entries(tags)).get("role") ?? "";
}

/** Compares tags in any order, because HashiCorp Serf sends them in a different order each time. */
export function sameTags(a: Tags, b: Tags): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}
