/** Fuzzing of channels: their frames, the end that acts on them, and the messages of calls. */

import { concatBytes, utf8Encode } from "../../src/base/bytes.ts";
import { assert } from "../../src/base/errors.ts";
import { isRejected } from "../../src/base/rejected.ts";
import { ChannelEnd } from "../../src/memberlist/channels/channel-end.ts";
import { createDeps } from "../../src/memberlist/deps.ts";
import { Directory } from "../../src/memberlist/members/directory.ts";
import { resolveMemberlistOptions } from "../../src/memberlist/options.ts";
import { SimulatedNetwork } from "../../src/simulator/index.ts";
import { decodeCallAnswer, decodeCallRequest, encodeCallRequest } from "../../src/wire/call-messages.ts";
import { FrameCodec, type FrameKind, frameKinds } from "../../src/wire/channel-frames.ts";
import { createLabel } from "../../src/wire/label.ts";
import type { FuzzTarget } from "./fuzz.ts";

const key = new Uint8Array(16);
const ignore = () => {};
const codecOf = (role: "opener" | "acceptor") => new FrameCodec(role, key, key, createLabel(""));
const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
// This node takes plain frames too, so that changed frames get past the cipher.
const options = resolveMemberlistOptions({
  nodeName: "target",
  keys: [key],
  verifyIncoming: false,
  verifyOutgoing: false,
});
const deps = { ...createDeps(options, host, {}, new Directory()), timers: { after: () => ({ cancel: ignore }) } };

export const channelTargets: Readonly<Record<string, FuzzTarget>> = {
  channel: {
    inputBytesMax: 9_000,
    seeds: [conversation("message", key), ...frameKinds.map((kind) => conversation(kind, undefined))],
    decode: echo,
    isRefusal: (messages) => messages === 0,
    resultBytesMax: () => 1000,
  },
  "call-message": {
    inputBytesMax: 1_000,
    seeds: ["", "a", "get", "größe"].map((name) => encodeCallRequest({ name, payload: key })),
    decode: (input) => [decodeCallRequest(input), decodeCallAnswer(input)],
    isRefusal: (results) => (results as unknown[]).some(isRejected),
    resultBytesMax: (bytes) => 2000 + 8 * bytes,
  },
};

function conversation(middle: FrameKind, sealingKey: Uint8Array | undefined): Uint8Array {
  const codec = codecOf("opener");
  const kinds = ["open", "message", middle, "end", "credit"] as const;
  return concatBytes(
    ...kinds.map((kind, at) => codec.seal({ kind, credit: at < 4 ? 0 : 257, body: utf8Encode("x") }, sealingKey)),
  );
}

/** Gives the bytes to an acceptor in pieces. Returns the number of messages that its handler got. */
function echo(input: Uint8Array): number {
  let [admissions, messages, closes, releases] = [0, 0, 0, 0];
  const received = (message: Uint8Array) => {
    assert(closes === 0, "no message comes after the close");
    messages++;
    end.send(message);
  };
  const admit = () => {
    admissions++;
    return { received, ended: () => end.end(), closed: () => closes++ };
  };
  const remote = { name: "peer", address: "10.0.0.2", port: 1 };
  const end: ChannelEnd = new ChannelEnd(deps, remote, { admit, released: () => releases++ });
  end.own({ remote, pendingBytes: 0, write: ignore, end: ignore, destroy: ignore, stayIdle: ignore });
  end.begin(codecOf("acceptor"));
  for (let start = 0; start < input.length; start += 1 + input[start]!)
    end.received(input.slice(start, start + 1 + input[start]!));
  end.closed();
  assert(admissions <= 1 && closes === admissions && releases === 1, "a channel opens and closes once");
  return messages;
}
