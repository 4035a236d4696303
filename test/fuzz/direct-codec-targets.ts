/** Each direct codec beside the general one that it stands in for. A difference between the two is an exception. */

import { deepStrictEqual } from "node:assert";
import { encodeMemberList } from "../../src/agent/rpc/member-list-frame.ts";
import { membersBody } from "../../src/agent/rpc/rpc-records.ts";
import { hexEncode, utf8Decode, utf8DecodeStrict } from "../../src/base/bytes.ts";
import { isRejected } from "../../src/base/rejected.ts";
import type { AgentMember } from "../../src/rpc/agent-member.ts";
import { encodeFrame } from "../../src/rpc/framing.ts";
import { decodeTags, encodeTags } from "../../src/serf/members/tags.ts";
import { ByteQueue } from "../../src/wire/byte-queue.ts";
import type { NodeStateRecord } from "../../src/wire/messages.ts";
import { MsgpackReader } from "../../src/wire/msgpack-reader.ts";
import { generalRecordSchema, isUsableRecord, nodeRecordSchema } from "../../src/wire/node-record.ts";
import { RecordCache, viewWords } from "../../src/wire/record-cache.ts";
import { looseText, map, type Schema } from "../../src/wire/schema.ts";
import { TextCache } from "../../src/wire/text-cache.ts";
import { createVersionVector, unknownVersions } from "../../src/wire/versions.ts";
import type { FuzzTarget } from "./fuzz.ts";

const records = ["10.0.0.1", "10.0.0.2", "10.0.0.2", "10.0.0.3", "fd00::1"].map(
  (address, index): NodeStateRecord => ({
    name: `wéb-${index}.${"x".repeat(10 * index)}`,
    address,
    ...(index === 3 && { isAddressLong: true }),
    port: 100 * index,
    meta: encodeTags({ role: "web", id: "7".repeat(12 * index) }, 5),
    incarnation: 20 ** index,
    state: index === 2 ? "left" : "alive",
    versions: createVersionVector(2, { min: 2, max: 5, current: 4 }),
  }),
);
const cache = new RecordCache();
cache.encode(records);
const texts = new TextCache();

export const directCodecTargets: Readonly<Record<string, FuzzTarget>> = {
  "direct-codecs": {
    inputBytesMax: 1_024,
    seeds: records.map((record) => generalRecordSchema.encode(record)),
    decode: compareCodecs,
    isRefusal: isRejected,
    resultBytesMax: (bytes) => 2000 + 4 * bytes,
  },
};

/** Takes a record through every direct codec on its way from a push/pull to a member list of the RPC. */
export function compareCodecs(input: Uint8Array): unknown {
  const general = readRecord(generalRecordSchema, input);
  deepStrictEqual(readRecord(nodeRecordSchema, input), general);
  const queue = new ByteQueue();
  queue.push(input);
  const cached = cache.take(queue, viewWords(input));
  if (cached !== undefined) deepStrictEqual({ result: cached, position: queue.start, neededBytes: 0 }, general);
  const { result: record } = general;
  if (isRejected(record) || !isUsableRecord(record)) return record;
  deepStrictEqual(hexEncode(nodeRecordSchema.encode(record)), hexEncode(generalRecordSchema.encode(record)));
  const tags = compareTagDecoders(record.meta);
  const { name, address, port, versions = unknownVersions } = record;
  const members: AgentMember[] = [{ name, address, port, tags, status: "alive", versions }];
  deepStrictEqual(hexEncode(encodeMemberList(members).bytes), hexEncode(encodeFrame(membersBody(members))));
  return record;
}

/** Returns the tags, or none if they are invalid. */
export function compareTagDecoders(meta: Uint8Array): AgentMember["tags"] {
  deepStrictEqual(texts.decode(meta, 0, meta.length), utf8DecodeStrict(meta));
  const entries = meta[0] === 255 ? map(looseText).decode(meta, 1) : new Map([["role", utf8Decode(meta)]]);
  const direct = decodeTags(meta);
  const general = isRejected(entries) ? entries : { tags: Object.fromEntries(entries) };
  deepStrictEqual(direct, general);
  // JSON also shows the order of the tags.
  deepStrictEqual(JSON.stringify(direct), JSON.stringify(general));
  return isRejected(direct) ? {} : direct.tags;
}

/** Returns everything that the stream decoder learns from reading a record. */
function readRecord<T>(schema: Schema<T>, input: Uint8Array) {
  const reader = new MsgpackReader(input);
  const record = schema.read(reader);
  const neededBytes = reader.failure?.reason === "truncated" ? reader.neededBytes : 0;
  return { result: reader.failure ?? record, position: reader.position, neededBytes };
}
