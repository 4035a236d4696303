import { describe, expect, test } from "vitest";
import { concatBytes, utf8Encode } from "../base/bytes.ts";
import type { Random } from "../base/host.ts";
import { addChecksum } from "./checksum.ts";
import { encodeMessage } from "./codecs.ts";
import { encodeCompound } from "./compound.ts";
import { compress, compressedSchema } from "./compression.ts";
import { createLabel } from "./label.ts";
import { compressLzw } from "./lzw.ts";
import { messageTypes, type PacketMessage } from "./messages.ts";
import { type Opening, openPacket, type Sealing, sealPacket } from "./packet-envelope.ts";

const random: Random = { below: () => 0, fraction: () => 0, fill: (target) => target.fill(7) };
const key = new Uint8Array(16).fill(1);
const otherKey = new Uint8Array(32).fill(2);

const suspect: PacketMessage = { kind: "suspect", incarnation: 1, node: "b", from: "a" };
const nack: PacketMessage = { kind: "nack", sequence: 3 };
const user: PacketMessage = { kind: "user", payload: utf8Encode("na".repeat(200)) };

function sealing(changes: Partial<Sealing> = {}): Sealing {
  return { label: createLabel(""), keys: [], encryptionVersion: 1, compress: false, random, ...changes };
}

function opening(changes: Partial<Opening> = {}): Opening {
  return { label: createLabel(""), keys: [], verifyIncoming: true, ...changes };
}

function open(packet: Uint8Array, changes: Partial<Opening> = {}) {
  const messages: PacketMessage[] = [];
  const problem = openPacket(packet, opening(changes), (message) => messages.push(message));
  return { messages, problem };
}

const encoded = [suspect, nack, user].map(encodeMessage);

describe("sealing a packet", () => {
  for (const label of ["", "blue"])
    for (const keys of [[], [key], [otherKey, key]])
      for (const encryptionVersion of [0, 1] as const)
        for (const compressed of [false, true])
          for (const checksum of [false, true])
            test(`a sealed packet opens: label "${label}", ${keys.length} keys, version ${encryptionVersion}, compressed ${compressed}, checksum ${checksum}`, () => {
              const layers = { label: createLabel(label), keys };
              const packet = sealPacket(
                encoded,
                sealing({ ...layers, encryptionVersion, compress: compressed }),
                checksum,
              );
              const opened = open(packet, { label: createLabel(label), keys: keys.toReversed() });
              expect(opened).toEqual({ messages: [suspect, nack, user], problem: undefined });
            });

  test("a packet's layers are, from the inside out: compound, compression, checksum, encryption, label", () => {
    const inside = addChecksum(compress(encodeCompound(encoded)));
    expect(sealPacket(encoded, sealing({ compress: true }), true)).toEqual(inside);
    const labelled = sealPacket(encoded, sealing({ compress: true, label: createLabel("blue"), keys: [key] }), true);
    expect(labelled.subarray(0, 7)).toEqual(Uint8Array.of(244, 4, ...utf8Encode("blue"), 1));
    expect(labelled.length).toBe(6 + 1 + 12 + inside.length + 16);
  });

  test("a packet with a single message is not wrapped in a compound message", () => {
    expect(sealPacket([encoded[1]!], sealing(), false)).toEqual(encoded[1]);
  });

  test("a packet is compressed only if that makes it smaller", () => {
    expect(sealPacket([encoded[1]!], sealing({ compress: true }), false)[0]).toBe(messageTypes.nack);
    expect(sealPacket([encoded[2]!], sealing({ compress: true }), false)[0]).toBe(messageTypes.compress);
  });

  test("a packet below the minimum size for compression is not compressed", () => {
    const { length } = encoded[2]!;
    const seal = (compressedPacketBytesMin: number) =>
      sealPacket([encoded[2]!], sealing({ compress: true, compressedPacketBytesMin }), false);
    expect(seal(length + 1)).toEqual(encoded[2]);
    expect(seal(length)[0]).toBe(messageTypes.compress);
  });
});

describe("opening a packet", () => {
  test("an encrypted packet fails to decrypt if its label is changed", () => {
    const packet = sealPacket([encoded[1]!], sealing({ label: createLabel("blue"), keys: [key] }), false);
    const relabelled = concatBytes(createLabel("grey").header, packet.subarray(6));
    expect(open(relabelled, { label: createLabel("grey"), keys: [key] }).problem?.reason).toBe("undecryptable");
  });

  test("a packet with a wrong, missing or unexpected label is rejected", () => {
    const labelled = sealPacket([encoded[1]!], sealing({ label: createLabel("blue") }), false);
    expect(open(labelled).problem?.reason).toBe("wrong-label");
    expect(open(labelled, { label: createLabel("grey") }).problem?.reason).toBe("wrong-label");
    expect(open(encoded[1]!, { label: createLabel("blue") }).problem?.reason).toBe("wrong-label");
    expect(open(labelled, { label: createLabel("blue", true) }).problem?.reason).toBe("wrong-label");
  });

  test("a packet whose label was already stripped is accepted if the label check is skipped", () => {
    const keys = [key];
    const packet = sealPacket([encoded[1]!], sealing({ label: createLabel("blue"), keys }), false);
    const removed = packet.subarray(6);
    expect(open(removed, { label: createLabel("blue", true), keys }).messages).toEqual([nack]);
  });

  test("a packet with a truncated or empty label is rejected", () => {
    expect(open(Uint8Array.of(244)).problem?.reason).toBe("truncated");
    expect(open(Uint8Array.of(244, 0, 11)).problem?.reason).toBe("wrong-label");
    expect(open(Uint8Array.of(244, 9, 65), { label: createLabel("A") }).problem?.reason).toBe("truncated");
  });

  test("a plaintext packet is rejected while encryption is on, unless incoming verification is off", () => {
    for (const packet of encoded) {
      const refused = open(packet, { keys: [key] });
      expect(refused.messages).toEqual([]);
      expect(refused.problem).toBeDefined();
    }
    expect(open(encoded[0]!, { keys: [key] }).problem?.reason).toBe("not-encrypted");
    expect(open(encoded[0]!, { keys: [key], verifyIncoming: false }).messages).toEqual([suspect]);
  });

  test("a packet encrypted with an unknown key is rejected", () => {
    const packet = sealPacket(encoded, sealing({ keys: [otherKey] }), false);
    expect(open(packet, { keys: [key] }).problem?.reason).toBe("undecryptable");
    expect(open(packet).messages).toEqual([]);
  });

  test("a packet with a wrong checksum is rejected", () => {
    const packet = sealPacket(encoded, sealing(), true);
    packet[packet.length - 1]! ^= 1;
    expect(open(packet).problem?.reason).toBe("bad-checksum");
  });

  test("a packet that decompresses to zero bytes is rejected", () => {
    const part = compressedSchema.encode(
      { algorithm: 0, bytes: compressLzw(new Uint8Array(0)) },
      messageTypes.compress,
    );
    expect(open(part).problem?.reason).toBe("truncated");
  });

  test("a packet may decompress to at most 64 KiB, counted over all of its parts", () => {
    const bomb = compress(new Uint8Array(70_000));
    expect(bomb.length).toBeLessThan(1000);
    expect(open(bomb).problem?.reason).toBe("too-large");
    const half = compress(concatBytes(encoded[2]!, new Uint8Array(40_000)));
    const opened = open(encodeCompound([half, half, half, encoded[1]!]));
    expect(opened.problem?.reason).toBe("too-large");
    expect(opened.messages.map(({ kind }) => kind)).toEqual(["user", "nack"]);
  });

  test("a packet's remaining compressed parts are skipped once one part exceeds the decompression limit", () => {
    const bomb = compress(new Uint8Array(70_000));
    const opened = open(encodeCompound([compress(encoded[0]!), bomb, compress(encoded[1]!), encoded[2]!]));
    expect(opened.messages).toEqual([suspect, user]);
    expect(opened.problem?.reason).toBe("too-large");
  });

  test("a packet whose encryption version byte was changed to 0 is rejected", () => {
    for (const message of [encoded[1]!, new Uint8Array(40).fill(200), new Uint8Array(40), Uint8Array.of(16)]) {
      const packet = sealPacket([message], sealing({ keys: [key] }), false);
      packet[0] = 0;
      expect(open(packet, { keys: [key] })).toMatchObject({ messages: [], problem: { kind: "rejected" } });
    }
  });

  test("a compound packet that declares more parts than it contains is rejected", () => {
    expect(open(Uint8Array.of(7, 1, 0, 0)).problem?.reason).toBe("truncated");
    expect(open(Uint8Array.of(7, 255, 0, 1, 8)).problem?.reason).toBe("truncated");
    expect(open(Uint8Array.of(7)).problem?.reason).toBe("truncated");
  });

  test("a truncated compound packet still delivers its complete messages", () => {
    const packet = sealPacket(encoded, sealing(), false);
    const opened = open(packet.subarray(0, packet.length - 1));
    expect(opened.messages).toEqual([suspect, nack]);
    expect(opened.problem?.reason).toBe("truncated");
  });

  test("a packet with more than four nested compound messages is rejected", () => {
    let packet = encoded[1]!;
    for (let i = 0; i < 4; i++) packet = encodeCompound([packet]);
    expect(open(packet).messages).toEqual([nack]);
    expect(open(encodeCompound([packet])).problem?.reason).toBe("too-large");
  });

  test("an empty packet, or one with only a checksum or encryption layer, is rejected", () => {
    expect(open(new Uint8Array(0)).problem?.reason).toBe("truncated");
    expect(open(addChecksum(new Uint8Array(0))).problem?.reason).toBe("truncated");
    expect(
      open(sealPacket([new Uint8Array(0)], sealing({ keys: [key] }), false), { keys: [key] }).problem?.reason,
    ).toBe("truncated");
  });
});
