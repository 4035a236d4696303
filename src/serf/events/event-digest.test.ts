import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { hexEncode, utf8Encode } from "../../base/bytes.ts";
import { EventDigest } from "./event-digest.ts";

function digestOf(times: readonly number[], slotCount = 4_096) {
  const digest = new EventDigest(slotCount);
  for (const time of times) digest.add(time, { name: "deploy", payload: utf8Encode(`${time}`) });
  return digest;
}

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

describe("the event digest", () => {
  test("event digests of the same events are equal, whatever the order of arrival", () => {
    const one = digestOf([...range(1, 200), 200]);
    const other = digestOf([200, ...range(1, 200).reverse()]);
    expect(other.compare(one.encode(1, 201), 201)).toEqual([]);
  });

  test("comparing event digests finds the blocks of Lamport times with a missing or different event", () => {
    const known = range(1, 320);
    const mine = digestOf(known.filter((time) => time !== 70));
    mine.add(300, { name: "restart", payload: new Uint8Array(0) });
    expect(digestOf(known).compare(mine.encode(1, 320), 320)).toEqual([64, 288]);
  });

  test("comparing event digests finds all blocks that a lagging peer lacks, but none from before it joined", () => {
    expect(digestOf(range(1, 320)).compare(digestOf([100]).encode(100, 101), 320)).toEqual([
      96, 128, 160, 192, 224, 256, 288,
    ]);
  });

  test("the event digest covers only the Lamport times that are still in the buffer", () => {
    const old = digestOf(range(1, 1_000), 64);
    // The run that begins at 928 is partly out of the buffer, so the digest begins at 960.
    expect(digestOf(range(960, 1_000), 64).encode(0, 1_000)).toEqual(old.encode(0, 1_000));
    expect(digestOf(range(960, 1_000), 64).compare(old.encode(0, 1_000), 1_000)).toEqual([]);
    expect(digestOf([], 64).compare(old.encode(0, 1_000), 1_000)).toEqual([960, 992]);
  });

  test("the event digest is encoded as docs/dev/PROTOCOL.md describes", () => {
    const bytes = digestOf([40, 41, 70]).encode(40, 71);
    expect(hexEncode(bytes)).toBe("4040000000000000e247735e91158d75");
  });

  test("comparing with arbitrary bytes as an event digest never throws, and invalid digests are rejected", async () => {
    const digest = digestOf(range(1, 100));
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), fc.nat(2_000), (bytes, to) => {
        expect(digest.compare(bytes, to)?.length ?? 0).toBeLessThanOrEqual(2_000 / 32 + 1);
      }),
    );
    expect(digest.compare(new Uint8Array(8 + 4 * 8_193), 100)).toBeUndefined();
    expect(digest.compare(new Uint8Array(0), 100)).toBeUndefined();
    expect(digest.compare(new Uint8Array(8).fill(1), 100)).toBeUndefined();
  });
});
