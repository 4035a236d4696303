/**
 * DNS names: labels of 1 to 63 bytes, 255 bytes in total. Labels may contain any byte, and ASCII letters are
 * case-insensitive (RFC 1035, 2181, 4343). A label is a string with one character per byte ("latin1"), so that received
 * bytes stay unchanged.
 *
 * Names beyond ASCII work in both forms: `müller.node.serf` and `xn--mller-kva.node.serf`. Other characters, such as a
 * space, stay as they are: `dig 'R 1.rack.tag.serf'`.
 */

import { createHash } from "node:crypto";
import { domainToASCII } from "node:url";

export type Labels = readonly string[];

const labelBytesMax = 63;
/** Includes a length byte before each label and the empty label of the root. */
const nameBytesMax = 255;
/**
 * Control characters and line separators. The zone has no names with these characters, which are unreadable in logs and
 * commands.
 */
const unreadable = /[\p{Cc}\u2028\u2029]/u;
/** Matches non-ASCII bytes in a label with one character per byte. */
const beyondAscii = /[\x80-\xff]/;
/** The ASCII characters of host names, and all non-ASCII characters. */
const hostLetters = /^[a-z0-9_\-\u{80}-\u{10ffff}]+$/iu;

/**
 * Returns the same key for all spellings that the zone treats as equal. It ignores case, and whether a label is written
 * in UTF-8 or in its ASCII form (`xn--...`).
 */
export function keyOf(labels: Labels): string {
  return wireKeyOf(labels.map(toAsciiLabel));
}

/**
 * Returns the ASCII form of an internationalized label: "münchen" becomes `xn--mnchen-3ya` (RFC 5891). Other labels,
 * such as plain ASCII or one with a space, stay unchanged.
 */
function toAsciiLabel(label: string): string {
  if (!beyondAscii.test(label)) return label;
  const text = Buffer.from(label, "latin1").toString("utf8");
  if (!hostLetters.test(text)) return label;
  // Append the DNS label "x". Without it, Node interprets digits of other scripts as an IPv4 address.
  const [, ascii] = /^([a-z0-9_-]+)\.x$/.exec(domainToASCII(`${text}.x`)) ?? [];
  return ascii !== undefined && ascii.length <= labelBytesMax ? ascii : label;
}

/** Returns the same key for all spellings that DNS treats as equal. */
export function wireKeyOf(labels: Labels): string {
  return labels.map(foldLabel).join(".");
}

/** Lower-cases ASCII letters and escapes dots, so that a dot inside a label differs from one between labels. */
function foldLabel(label: string): string {
  if (!/[A-Z\\.]/.test(label)) return label;
  return label.replace(/[A-Z]/g, (letter) => letter.toLowerCase()).replace(/[\\.]/g, "\\$&");
}

export function nameBytes(labels: Labels): number {
  return labels.reduce((sum, label) => sum + 1 + label.length, 1);
}

/** Splits a name: "web.dc1" has two labels. Returns undefined if the name is invalid in DNS. */
export function parseName(text: string): Labels | undefined {
  if (unreadable.test(text)) return undefined;
  const labels = text.split(".").map((label) => Buffer.from(label).toString("latin1"));
  const fits = labels.every(({ length }) => length > 0 && length <= labelBytesMax) && nameBytes(labels) <= nameBytesMax;
  return fits ? labels : undefined;
}

/**
 * Returns the labels for the name of a node, a role, a tag or its value. Uses the ASCII form if there is one. Dots
 * separate labels.
 * Names that are invalid in DNS or longer than `bytesMax` are replaced by their hash: `serf-` and 16 digits of SHA-256.
 * A name is invalid if it has an empty label, more than 63 bytes without a dot, or a line feed.
 */
export function labelsFor(text: string, bytesMax: number): Labels {
  const labels = parseName(text);
  const spellings = labels === undefined ? [] : [labels.map(toAsciiLabel), labels];
  const hash = (): Labels => [`serf-${createHash("sha256").update(text).digest("hex").slice(0, 16)}`];
  return spellings.find((spelling) => nameBytes(spelling) <= bytesMax) ?? hash();
}

/** Returns the name as UTF-8 without a final dot, as `dns-packet` expects it. */
export function textOf(labels: Labels): string {
  const name = labels.join(".");
  return beyondAscii.test(name) ? Buffer.from(name, "latin1").toString("utf8") : name;
}

/** Returns the name as in master files. Special and non-ASCII bytes become a backslash and three digits. */
export function presentName(labels: Labels): string {
  const shown = (byte: string): string =>
    /[A-Za-z0-9_-]/.test(byte) ? byte : `\\${byte.charCodeAt(0).toString().padStart(3, "0")}`;
  return labels.map((label) => `${[...label].map(shown).join("")}.`).join("");
}

/**
 * Returns the name for reverse lookups. "10.0.0.1" becomes 1.0.0.10.in-addr.arpa. The hexadecimal digits of an IPv6
 * address become labels in ip6.arpa.
 */
export function reverseName(address: Uint8Array): Labels {
  const bytes = [...address].reverse();
  if (bytes.length === 4) return [...bytes.map(String), "in-addr", "arpa"];
  const nibbles = bytes.flatMap((byte) => [byte & 15, byte >> 4]);
  return [...nibbles.map((nibble) => nibble.toString(16)), "ip6", "arpa"];
}
