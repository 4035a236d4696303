import { createCipheriv, createHmac } from "node:crypto";
import { expect, test } from "vitest";
import { concatBytes, hexEncode, utf8Encode } from "../base/bytes.ts";
import { type Frame, FrameCodec } from "./channel-frames.ts";
import { createLabel } from "./label.ts";

const filled = (byte: number) => new Uint8Array(16).fill(byte);
const key = filled(9);
const opening = { label: createLabel("blue"), keys: [filled(8), key], verifyIncoming: true };
const codecOf = (role: "opener" | "acceptor", salts = [1, 2], label = "blue") =>
  new FrameCodec(role, filled(salts[0]!), filled(salts[1]!), createLabel(label));
const frame: Frame = { kind: "message", credit: 258, body: utf8Encode("hello") };
const opener = codecOf("opener");
const [first, second] = [concatBytes(...opener.seal(frame, key)), concatBytes(...opener.seal(frame, key))];

function read(codec: FrameCodec, ...chunks: Uint8Array[]) {
  return chunks.map((chunk) => {
    codec.push(chunk.slice());
    return codec.next(opening);
  });
}

test("an encrypted channel frame is encoded as PROTOCOL.md describes", () => {
  const derived = createHmac("sha256", key)
    .update("serf-ts channel opener")
    .update(filled(1))
    .update(filled(2))
    .update("blue")
    .digest();
  const head = Buffer.from("8600000500000102", "hex");
  const cipher = createCipheriv("aes-256-gcm", derived, Buffer.from("000000000000000000000001", "hex")).setAAD(head);
  expect(hexEncode(second)).toBe(
    hexEncode(Buffer.concat([head, cipher.update("hello"), cipher.final(), cipher.getAuthTag()])),
  );
});

test("channel frames are decoded when they arrive byte by byte", () => {
  const bytes = [...first, ...second].map((byte) => Uint8Array.of(byte));
  expect(read(codecOf("acceptor"), ...bytes).filter(Boolean)).toEqual([frame, frame]);
});

test.each([
  ["repeated", codecOf("acceptor"), [first, first]],
  ["reordered", codecOf("acceptor"), [second]],
  ["reflected", codecOf("opener"), [first]],
  ["replayed to a new acceptor", codecOf("acceptor", [1, 3]), [first]],
  ["from another opener", codecOf("acceptor", [3, 2]), [first]],
  ["from another cluster", codecOf("acceptor", [1, 2], "green"), [first]],
  ["not encrypted", codecOf("acceptor"), [...codecOf("opener").seal(frame, undefined)]],
  ["announced as too long", codecOf("acceptor"), [Uint8Array.of(0x86, 1, 0, 1, 0, 0, 0, 0)]],
])("a channel frame is rejected if it is %s", (_, codec, chunks) => {
  expect(read(codec, ...chunks).at(-1)?.kind).toBe("rejected");
});

test("an encrypted channel frame with any single bit flipped is never accepted", () => {
  for (let bit = 0; bit < 8 * first.length; bit++) {
    const changed = first.with(bit >> 3, first[bit >> 3]! ^ (1 << (bit & 7)));
    expect(read(codecOf("acceptor"), changed)[0]?.kind ?? "rejected").toBe("rejected");
  }
});
