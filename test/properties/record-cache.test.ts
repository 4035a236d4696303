import * as fc from "fast-check";
import { expect, test } from "vitest";
import { concatBytes, emptyBytes, hexEncode } from "../../src/base/bytes.ts";
import { createLabel } from "../../src/wire/label.ts";
import type { NodeStateRecord, StateExchange } from "../../src/wire/messages.ts";
import { generalRecordSchema } from "../../src/wire/node-record.ts";
import { RecordCache } from "../../src/wire/record-cache.ts";
import { encodeStateExchange } from "../../src/wire/state-exchange.ts";
import { StreamDecoder } from "../../src/wire/stream-decoder.ts";
import { anyRecordOfEitherForm } from "./wire-arbitraries.ts";

type Members = readonly NodeStateRecord[];
type Change = (members: Members) => Members;

const fields = ["name", "port", "meta", "incarnation", "state", "versions"] as const;

/** Each change touches as little as it can, so that it is missed if the cache ignores one field or one byte. */
const anyChange: fc.Arbitrary<Change> = fc.tuple(fc.nat(), anyRecordOfEitherForm).chain(([place, other]) => {
  const indexIn = (members: Members) => place % Math.max(1, members.length);
  const edit = (change: (record: NodeStateRecord) => NodeStateRecord) => (members: Members) =>
    members.map((record, index) => (index === indexIn(members) ? change(record) : record));
  return fc.constantFrom<Change>(
    ...fields.map((field) => edit((record) => ({ ...record, [field]: other[field] }))),
    edit((record) => ({ ...record, address: `10.0.0.${place % 3}` })),
    edit(toggleAddressForm),
    edit((record) => ({ ...record, meta: record.meta.map((byte, at) => (at === place % 40 ? byte ^ 1 : byte)) })),
    edit(({ versions, ...record }) => ({ ...record, versions: versions && { ...versions, delegateCurrent: 9 } })),
    (members) => [...members, other],
    (members) => members.toSpliced(indexIn(members), 1),
    (members) => members,
  );
});
const anyMembers = fc.array(anyRecordOfEitherForm, { minLength: 2, maxLength: 6 });

function toggleAddressForm({ isAddressLong, ...record }: NodeStateRecord): NodeStateRecord {
  return isAddressLong || record.address.includes(":") ? record : { ...record, isAddressLong: true };
}

/** Returns the records that a node with this cache reads from a peer's push/pull, which arrives in chunks. */
function receive(
  nodes: Members,
  cache: RecordCache,
  firstChunkBytes = Infinity,
  chunkBytes = firstChunkBytes,
): Members {
  const bytes = encodeStateExchange({ join: false, nodes, userState: emptyBytes });
  const decoder = new StreamDecoder({ label: createLabel(""), keys: [], verifyIncoming: true }, cache);
  for (let start = 0, end = firstChunkBytes; start < bytes.length; start = end, end += chunkBytes) {
    decoder.push(bytes.slice(start, end));
    do {
      const message = decoder.next();
      if (message !== undefined) return (message as StateExchange).nodes;
    } while (decoder.isBusy);
  }
  throw new Error("The decoder waits for more bytes than the push/pull has.");
}

test("while members change, the cache never sends or accepts a stale record", async () => {
  const anyChunkBytes = fc.constantFrom(30, 200, 100_000);
  await fc.assert(
    fc.property(anyMembers, fc.array(anyChange, { maxLength: 20 }), anyChunkBytes, (first, changes, chunkBytes) => {
      const cache = new RecordCache();
      let members: Members = first;
      cache.encode(members);
      for (const change of changes) {
        members = change(members);
        // The peer has the change first, and lists the members in another order.
        expect(receive(members.toReversed(), cache, chunkBytes)).toEqual(members.toReversed());
        const expected = concatBytes(...members.map((record) => generalRecordSchema.encode(record)));
        expect(hexEncode(cache.encode(members))).toBe(hexEncode(expected));
      }
    }),
    { numRuns: 400 },
  );
});

test("each unchanged record but the node's own is taken from the cache, in any order", async () => {
  await fc.assert(
    fc.property(anyMembers, (members) => {
      const cache = new RecordCache();
      cache.encode(members);
      const received = receive(members.toReversed(), cache).toReversed();
      expect(members.map((record, index) => record === received[index])).toEqual(members.map((_, index) => index > 0));
    }),
  );
});

test("a pause between slices does not wait again for a cached record that arrived in two chunks", async () => {
  const [own, other] = (await fc.sample(anyRecordOfEitherForm, { numRuns: 2 })) as [NodeStateRecord, NodeStateRecord];
  // The long record ends in the second chunk. A slice has 1,000 records, so one short record is left after the pause.
  const others = Array.from({ length: 1001 }, (_, index) => ({
    ...other,
    name: `n${index}`,
    address: `10.0.${index >> 8}.${index & 255}`,
    meta: new Uint8Array(index === 0 ? 60_000 : 0),
  }));
  const cache = new RecordCache();
  cache.encode([own, ...others]);
  expect(receive(others, cache, 59_000, Infinity)).toHaveLength(1001);
});
