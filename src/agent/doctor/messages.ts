/** The request that an examining agent sends to a member, and the answer. Both are JSON. */

import * as v from "valibot";
import { utf8Decode } from "../../base/bytes.ts";
import { namesMax, type SeedList, type SelfReport } from "../../rpc/examination.ts";

/** Each member tests its paths to this many others. With up to six members, all paths are tested. */
export const peersMax = 4;
/** The limit on the seed addresses that one member tests, and on those whose lists one examination reads. */
export const seedsMax = 32;

export interface Request {
  /** The digest of the names that the asker lists as alive. */
  readonly digest: string;
  /** The members to test besides the asker. Without it, only the lists are compared. */
  readonly peers?: readonly string[];
  /** Asks for the lists of these seeds. The member ignores addresses that are not among its own seeds. */
  readonly seeds?: readonly string[];
}

export interface Answer {
  /** Absent if the digest is the same. */
  readonly alive?: readonly string[];
  readonly report?: SelfReport;
  readonly seeds?: readonly SeedList[];
}

const texts = v.array(v.string());
const addresses = v.pipe(texts, v.maxLength(seedsMax));
const request = v.object({
  digest: v.string(),
  peers: v.exactOptional(v.pipe(texts, v.maxLength(peersMax))),
  seeds: v.exactOptional(addresses),
});
const path = v.object({
  to: v.string(),
  tcp: v.picklist(["ok", "refused", "unreachable", "silent", "closed", "rejected"]),
  detail: v.string(),
  udp: v.boolean(),
  sizeLimit: v.exactOptional(v.object({ lostBytes: v.number(), passedBytes: v.number() })),
  heard: v.exactOptional(v.boolean()),
  loss: v.exactOptional(v.object({ sent: v.number(), lost: v.number() })),
});
const namedAddresses = v.pipe(v.array(v.object({ name: v.string(), address: v.string() })), v.maxLength(namesMax));
const surroundings = v.object({
  outsideSeeds: addresses,
  hasMemberSeed: v.boolean(),
  failed: namedAddresses,
  unmet: namedAddresses,
  isLeftAlone: v.boolean(),
  offline: v.exactOptional(v.string()),
  betterAddress: v.exactOptional(
    v.object({ address: v.string(), reason: v.picklist(["route", "stable"]), isConfigured: v.boolean() }),
  ),
});
const report = v.object({
  version: v.string(),
  keys: texts,
  healthScore: v.number(),
  queued: v.number(),
  faults: v.array(v.object({ kind: v.string(), detail: v.string() })),
  flaps: v.array(v.object({ name: v.string(), count: v.number() })),
  overTcp: v.pipe(texts, v.maxLength(1_000)),
  paths: v.pipe(v.array(path), v.maxLength(peersMax + 1)),
  surroundings: v.exactOptional(surroundings),
});
const seedList = v.object({
  address: v.string(),
  shared: v.exactOptional(v.number()),
  others: v.pipe(texts, v.maxLength(namesMax)),
});
const answer = v.object({
  alive: v.exactOptional(texts),
  report: v.exactOptional(report),
  seeds: v.exactOptional(v.pipe(v.array(seedList), v.maxLength(seedsMax))),
});

/** Throws if the bytes are not a request. */
export function decodeRequest(bytes: Uint8Array): Request {
  return v.parse(request, JSON.parse(utf8Decode(bytes)), { abortEarly: true });
}

/** Throws if the bytes are not an answer. */
export function decodeAnswer(bytes: Uint8Array): Answer {
  return v.parse(answer, JSON.parse(utf8Decode(bytes)), { abortEarly: true });
}
