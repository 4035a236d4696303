/** Every decoder that reads what strangers send, and the well-formed inputs it is fuzzed from. */

import { readFileSync } from "node:fs";
import { encode } from "dns-packet";
import * as fc from "fast-check";
import {
  decodeMessage as decodeMdns,
  encodeQuestion,
  readEndpoints,
  ServiceRecords,
  serviceNameOf,
} from "../../src/agent/discovery/mdns-records.ts";
import { hexDecode, utf8Encode } from "../../src/base/bytes.ts";
import { isRejected } from "../../src/base/rejected.ts";
import { Problem } from "../../src/dashboard/http/problem.ts";
import { checkQuery } from "../../src/dashboard/http/request-check.ts";
import { readTarget } from "../../src/dashboard/http/request-target.ts";
import { routes } from "../../src/dashboard/routes/index.ts";
import { readRequest } from "../../src/plugins/built-in/dns/request.ts";
import { decodeFrame, encodeFrame, FrameReader } from "../../src/rpc/framing.ts";
import { decodeTags, encodeTags } from "../../src/serf/members/tags.ts";
import { decodeSerfMessage } from "../../src/serf/messages.ts";
import { decodePingPayload } from "../../src/serf/ping-payload.ts";
import { decodePushPull } from "../../src/serf/push-pull-message.ts";
import { encodeFilters, FilterCompiler } from "../../src/serf/queries/query-filter.ts";
import { decodeMessage, encodeMessage } from "../../src/wire/codecs.ts";
import { createLabel } from "../../src/wire/label.ts";
import { packetInflatedBytesMax } from "../../src/wire/limits.ts";
import { compressLzw, LzwInflater } from "../../src/wire/lzw.ts";
import { openPacket } from "../../src/wire/packet-envelope.ts";
import { encodeStateExchange } from "../../src/wire/state-exchange.ts";
import { StreamDecoder } from "../../src/wire/stream-decoder.ts";
import { anyExchange, anyMessage } from "../properties/wire-arbitraries.ts";
import { channelTargets } from "./channel-targets.ts";
import { directCodecTargets } from "./direct-codec-targets.ts";
import { fileTargets } from "./file-targets.ts";
import type { FuzzTarget } from "./fuzz.ts";
import { labelTargets } from "./label-targets.ts";
import { asPacket, asStream, nodeTarget } from "./node-targets.ts";
import { releasedRunTargets } from "./released-run-targets.ts";
import { runTargets } from "./run-targets.ts";
import { setupTargets } from "./setup-targets.ts";
import { typedTargets } from "./typed-targets.ts";

const golden = readGolden();
const plain = { label: createLabel(""), keys: [], verifyIncoming: true };
const datagram = { inputBytesMax: 9_000, isRefusal: isRejected };
const drawnPerBatch = 16;
const messages = draws(anyMessage.map(encodeMessage));
const exchanges = draws(anyExchange.map(encodeStateExchange));

export const targets: Readonly<Record<string, FuzzTarget>> = {
  message: {
    ...datagram,
    seeds: golden,
    draw: messages,
    decode: decodeMessage,
    resultBytesMax: (bytes) => 1000 + 4 * bytes,
  },
  packet: {
    ...datagram,
    seeds: golden,
    draw: messages,
    decode: (input) => {
      let count = 0;
      const problem = openPacket(input, plain, () => (count += 1));
      return problem ?? { count };
    },
    resultBytesMax: () => 1000,
  },
  lzw: {
    inputBytesMax: 9_000,
    seeds: [...golden, utf8Encode("a".repeat(5000))].map((bytes) => compressLzw(bytes)),
    decode: (input) => {
      const inflater = new LzwInflater(input, packetInflatedBytesMax);
      const problem = inflater.advance(packetInflatedBytesMax + 1);
      return problem ?? inflater.result();
    },
    isRefusal: isRejected,
    resultBytesMax: () => 1000 + packetInflatedBytesMax,
  },
  stream: {
    inputBytesMax: 65_536,
    seeds: golden,
    draw: exchanges,
    decode: decodeStream,
    isRefusal: isRejected,
    resultBytesMax: (bytes) => 1000 + 12 * bytes + 1024 * 1024,
  },
  "serf-message": {
    ...datagram,
    seeds: golden.map((bytes) => (bytes[0] === 8 ? bytes.subarray(1) : bytes)),
    decode: decodeSerfMessage,
    resultBytesMax: (bytes) => 1000 + 40 * bytes,
  },
  "serf-push-pull": {
    ...datagram,
    seeds: golden,
    decode: decodePushPull,
    resultBytesMax: (bytes) => 1000 + 200 * bytes,
  },
  "ping-payload": {
    ...datagram,
    seeds: golden,
    decode: decodePingPayload,
    resultBytesMax: (bytes) => 1000 + 40 * bytes,
  },
  tags: {
    ...datagram,
    seeds: [encodeTags({ role: "web", "": "x" }, 5), encodeTags({ role: "web" }, 2)],
    draw: draws(fc.dictionary(fc.string(), fc.string()).map((tags) => encodeTags(tags, 5))),
    decode: decodeTags,
    resultBytesMax: (bytes) => 1000 + 40 * bytes,
  },
  filter: {
    inputBytesMax: 1_024,
    seeds: encodeFilters({ nodes: ["a", "b"], tags: { role: "^(web|db)[0-9]{1,3}$", dc: "(?i)a.*[[:alpha:]]+" } })!,
    decode: (input) => {
      const test = new FilterCompiler().compile(input);
      return typeof test === "function" ? test({ name: "a", tags: { role: "web1", dc: "a".repeat(200) } }) : test;
    },
    isRefusal: (result) => typeof result === "object",
    resultBytesMax: (bytes) => 1000 + 20 * bytes,
  },
  ...directCodecTargets,
  ...channelTargets,
  ...runTargets,
  ...labelTargets,
  ...releasedRunTargets,
  ...setupTargets,
  ...fileTargets,
  ...typedTargets,
  "rpc-frame": {
    inputBytesMax: 16_384,
    seeds: [
      encodeFrame({ Command: "handshake", Seq: 1 }),
      encodeFrame({ Command: "event", Seq: 2, Name: "deploy", Payload: utf8Encode("x"), Coalesce: true }),
      encodeFrame({ FilterTags: { role: "web" }, FilterNodes: ["a"], Timeout: 10n ** 18n, Nested: [[[]]] }),
    ],
    draw: draws(fc.dictionary(fc.string(), fc.oneof(fc.string(), fc.integer(), fc.uint8Array())).map(encodeFrame)),
    decode: decodeFrames,
    isRefusal: isRejected,
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  mdns: {
    ...datagram,
    seeds: mdnsSeeds(),
    decode: (input) => {
      const message = decodeMdns(input);
      return isRejected(message) ? message : readEndpoints(message, serviceNameOf("blue"), true);
    },
    resultBytesMax: () => 64 * 200,
  },
  dns: {
    inputBytesMax: 4_200,
    seeds: [
      encode({ type: "query", id: 7, flags: 256, questions: [{ name: "web.serf", type: "A" }] }),
      encode({
        type: "query",
        questions: [{ name: "a.b.c", type: "SRV" }],
        additionals: [{ type: "OPT", name: ".", udpPayloadSize: 1232, flags: 0, options: [] }] as never,
      }),
    ],
    decode: readRequest,
    isRefusal: (result) => (result as { kind?: string } | undefined)?.kind !== "request",
    resultBytesMax: (bytes) => 2000 + 20 * bytes,
  },
  "http-target": {
    inputBytesMax: 2_048,
    seeds: [
      "/v1/members?status=alive&tag=role%3Dweb&name=a",
      "/v1/queries/gr%C3%B6%ff?timeout=1m30s&ack=true&tag=a=b&node=",
    ].map(utf8Encode),
    decode: readHttpTarget,
    isRefusal: (result) => typeof result === "string",
    resultBytesMax: (bytes) => 2000 + 200 * bytes,
  },
  "node-packet": nodeTarget(golden, messages, asPacket),
  "node-stream": nodeTarget(golden, exchanges, asStream),
};

function draws(arbitrary: fc.Arbitrary<Uint8Array>): (seed: number) => Promise<readonly Uint8Array[]> {
  return (seed) => fc.sample(arbitrary, { seed, numRuns: drawnPerBatch });
}

/** In pieces whose lengths follow from the bytes; the message and the refusal must be those of the whole. */
function decodeStream(input: Uint8Array): unknown {
  const decoder = new StreamDecoder(plain);
  for (let start = 0; start < input.length;) {
    const end = start + 1 + input[start]!;
    decoder.push(input.slice(start, end));
    start = end;
    do {
      const message = decoder.next();
      if (message !== undefined) return message;
    } while (decoder.isBusy);
  }
  return decoder.end();
}

/** Checks the query of every route. A documented refusal is a result; any other is not. */
function readHttpTarget(input: Uint8Array): unknown {
  return orRefusal(() => {
    const { query, segments } = readTarget(Buffer.from(input).toString("latin1"));
    return {
      segments,
      isAccepted: routes.map((route) => typeof orRefusal(() => checkQuery(route, query)) !== "string"),
    };
  });
}

function orRefusal(read: () => unknown): unknown {
  try {
    return read();
  } catch (error) {
    if (error instanceof Problem && error.status === 400) return error.message;
    throw error;
  }
}

function decodeFrames(input: Uint8Array): unknown {
  const reader = new FrameReader(16_384);
  reader.push(input);
  const frames: unknown[] = [];
  for (;;) {
    const frame = reader.next();
    if (frame === undefined) return frames;
    if (isRejected(frame)) return frame;
    frames.push(decodeFrame(frame));
  }
}

function mdnsSeeds(): Uint8Array[] {
  const endpoint = { address: "10.0.0.1", port: 7946 };
  const question = encodeQuestion(serviceNameOf("blue"));
  const records = new ServiceRecords({ clusterName: "blue", nodeName: "a", endpoint });
  const message = decodeMdns(question);
  const answer = isRejected(message) ? undefined : records.answer(message, false);
  return answer === undefined ? [question] : [question, answer];
}

function readGolden(): Uint8Array[] {
  const read = (file: string): unknown =>
    JSON.parse(readFileSync(new URL(`../fixtures/wire/${file}`, import.meta.url), "utf8"));
  const library = read("library.json") as Readonly<Record<string, readonly { readonly hex: string }[]>>;
  const agent = read("agent.json") as readonly { readonly captures: readonly { readonly hex: string }[] }[];
  const vectors = [...Object.values(library).flat(), ...agent.flatMap(({ captures }) => captures)];
  return vectors.map(({ hex }) => hexDecode(hex)!).filter((bytes) => bytes.length > 0 && bytes.length < 2000);
}
