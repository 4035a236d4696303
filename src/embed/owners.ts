/** Rendezvous hashing. The scores must never change: nodes of different versions have to find the same owners. */

import { createHash } from "node:crypto";
import { expectText } from "../api-helpers/arguments.ts";
import { SerfError } from "../base/errors.ts";

/** The first 64 bits of SHA-256. */
type Hash = readonly [high: number, low: number];

interface Candidate<Member> {
  readonly member: Member;
  readonly name: string;
  readonly score: number;
}

/** For up to this many owners, `ownersOf` inserts each candidate at its rank. For more, one final sort is faster. */
const insertionSortMax = 16;
const nameHashes = new Map<string, Hash>();
const nameHashesMax = 65_536;

/**
 * Returns the `count` members that own a key, the first choice first, or fewer if there are not enough. `members` are
 * members or names, in any order. Members with a status other than "alive" own nothing.
 *
 * All nodes with the same members find the same owners. If a member joins or fails, only its own keys move. Ownership
 * is not a lock: each side of a network partition has its own owner. For the keys of calls, use `Service.ownersOf`.
 * Await `node.joined` before you pass `node.members()`: a starting node lists only itself. Throws INVALID_OPTION.
 */
export function ownersOf<Member extends string | { readonly name: string; readonly status?: string }>(
  key: string,
  members: readonly Member[],
  count = 1,
): Member[] {
  expectText("key", key);
  if (!Array.isArray(members as unknown))
    throw new SerfError("INVALID_OPTION", "members must be a list, such as node.members()");
  if (!Number.isInteger(count) || count < 0)
    throw new SerfError("INVALID_OPTION", `count must be an integer of at least 0, is ${count}`);
  const [high, low] = hashOf(key);
  const best: Candidate<Member>[] = [];
  let scoreMin = 0;
  for (const member of members) {
    if (typeof member !== "string" && (member.status ?? "alive") !== "alive") continue;
    const name = typeof member === "string" ? member : member.name;
    const hash = nameHashes.get(name) ?? rememberHash(name);
    const score = mix(mix(high ^ hash[0]) ^ low ^ hash[1]) >>> 0;
    if (score < scoreMin) continue;
    best.push({ member, name, score });
    if (count <= insertionSortMax) scoreMin = insertLast(best, count);
  }
  return (count <= insertionSortMax ? best : best.sort(compareRank).slice(0, count)).map(({ member }) => member);
}

/** Moves the last candidate to its rank, and cuts `best` to `count`. Returns the score needed to enter `best` now. */
function insertLast(best: Candidate<unknown>[], count: number): number {
  let rank = best.length - 1;
  const last = best[rank]!;
  for (; rank > 0 && compareRank(last, best[rank - 1]!) < 0; rank--) best[rank] = best[rank - 1]!;
  best[rank] = last;
  if (best.length > count) best.pop();
  return best[count - 1]?.score ?? 0;
}

function compareRank(a: Candidate<unknown>, b: Candidate<unknown>): number {
  return b.score - a.score || (a.name < b.name ? -1 : 1);
}

function rememberHash(name: string): Hash {
  expectText("the name of a member", name);
  if (nameHashes.size >= nameHashesMax) nameHashes.clear();
  const hash = hashOf(name);
  nameHashes.set(name, hash);
  return hash;
}

function hashOf(text: string): Hash {
  const digest = createHash("sha256").update(text).digest();
  return [digest.readInt32BE(0), digest.readInt32BE(4)];
}

/** The finalizer of MurmurHash3. */
function mix(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return second ^ (second >>> 16);
}
