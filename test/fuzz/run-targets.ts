/** Fuzzing of what agents send each other on channels: both ends of a run, and the messages of the doctor. */

import { ValiError } from "valibot";
import { decodeAnswer, decodeRequest } from "../../src/agent/doctor/messages.ts";
import { CachedChannels } from "../../src/agent/runs/cached-channels.ts";
import { callRun } from "../../src/agent/runs/run-caller.ts";
import { parseNotes } from "../../src/agent/scripts/lasting-script.ts";
import { concatBytes, emptyBytes, utf8Decode, utf8Encode } from "../../src/base/bytes.ts";
import { assert } from "../../src/base/errors.ts";
import type { Channel, ChannelHandler } from "../../src/memberlist/channels/channel.ts";
import { findOwnPorts } from "../../src/plugins/files/file-ports.ts";
import { fileRoutes } from "../../src/plugins/files/file-routes.ts";
import { encodeFrame } from "../../src/rpc/framing.ts";
import { type RunRecord, resultRecord, runRecord, runRequest } from "../../src/rpc/runs.ts";
import { readBalancerTag } from "../../src/services/consumers/balancer-tag.ts";
import { decodeQuestion, decodeAnswer as decodeRouteAnswer } from "../../src/services/consumers/routes.ts";
import { decodeGreeting, decodeReport } from "../../src/services/programs/attach-messages.ts";
import { SimulatedNetwork } from "../../src/simulator/index.ts";
import { serfMember } from "../support/fakes/members.ts";
import { runServer } from "../support/fakes/run-server.ts";
import type { FuzzTarget } from "./fuzz.ts";

const ignore = () => {};
const peer = serfMember("peer");
const request = { HealthTimeoutMs: 0, ID: "1", Name: "job", Node: "peer", Targets: 1, TimeoutMs: 0, User: "ops" };
const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
const server = runServer({
  host: { ...host, logger: { enabled: () => false, log: ignore } },
  serf: { localMember: peer, member: () => undefined, state: "alive" },
  startScript: () => assert(false, "a request alone starts no script") as never,
});
const report = { version: "1", keys: ["k"], healthScore: 0, queued: 0, faults: [], flaps: [], overTcp: [], paths: [] };
const route = { pool: "p", service: "", endpoint: "10.0.0.2:80", state: "out", isReachable: true, requests: 1 };
const surroundings = {
  outsideSeeds: [],
  hasMemberSeed: true,
  failed: [],
  unmet: [{ name: "a", address: "" }],
  isLeftAlone: false,
};

export const runTargets: Readonly<Record<string, FuzzTarget>> = {
  "run-request": {
    inputBytesMax: 9_000,
    seeds: ["run", "dry-run", "result", "renew", "release", "drain", "cancel", "list"].map((Action) =>
      encodeFrame({ ...request, Action }),
    ),
    decode: serve,
    isRefusal: (isAborted) => isAborted === true,
    resultBytesMax: () => 1000,
  },
  "run-records": {
    inputBytesMax: 9_000,
    seeds: [
      asMessages(runRecord("ready"), runRecord("output", { Output: utf8Encode("v1\n") }), resultRecord("ok", "")),
      asMessages(resultRecord("refused", "busy")),
    ],
    decode: call,
    isRefusal: (reason) => /invalid record|no result/.test(String(reason)),
    resultBytesMax: (bytes) => 1000 + 4 * bytes,
  },
  "route-message": {
    inputBytesMax: 4_096,
    seeds: [
      { endpoints: ["10.0.0.2:80", "[fd00::2]:80"], services: ["shop"], draining: ["web"] },
      { isBehind: false, readers: [{ name: "haproxy", state: "known", problem: "", routes: [route] }] },
      {
        isBehind: true,
        readers: [
          {
            name: "nginx",
            state: "blind",
            problem: "",
            routes: [],
            files: [{ ...route, weight: 1, checkMs: 2 }],
            pools: [{ name: "p", service: "", members: 1, unlisted: 0 }],
          },
        ],
      },
    ].map((it) => utf8Encode(JSON.stringify(it))),
    decode: (input) => [decodeQuestion(input), decodeRouteAnswer(input)],
    isRefusal: (results) => (results as unknown[]).every((result) => result === undefined),
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  "balancer-tag": {
    inputBytesMax: 512,
    seeds: ["10.0.0.80:443/shop/blog+/api", "[fd00::1]:80/shop", ":80"].map((text) => utf8Encode(text)),
    decode: (input) => readBalancerTag({ "serf.balancer": utf8Decode(input) }).flatMap(({ services }) => services),
    isRefusal: (services) => (services as unknown[]).length === 0,
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  "file-ports": {
    inputBytesMax: 4_096,
    seeds: [":8080 { to web-1:80 10.0.0.2:80 }", "listen 10.0.0.1:8443;"].map((text) => utf8Encode(text)),
    decode: (input) => findOwnPorts(utf8Decode(input), new Set(["10.0.0.2:80"])),
    isRefusal: (ports) => (ports as unknown[]).length === 2,
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  "file-routes": {
    inputBytesMax: 4_096,
    seeds: ["to 10.0.0.2:80 [fd00::2]:80", 'host = "10.0.0.2"; port = 80'].map((text) => utf8Encode(text)),
    decode: (input) => fileRoutes({ path: "/site", loaded: utf8Decode(input), wanted: "" }, ["10.0.0.2:80"], true),
    isRefusal: (routes) => (routes as unknown[]).length === 0,
    resultBytesMax: () => 2000,
  },
  "attach-message": {
    inputBytesMax: 4_096,
    seeds: [
      [{ service: "api", id: "a", port: 80, verdict: "up", lastCheck: { result: "passed", sinceMs: 1, passedMs: 2 } }],
      [
        {
          service: "a",
          id: "a",
          port: 0,
          url: "http://a/",
          lastVisit: { round: 1, result: { state: "fails", answer: "a" } },
        },
      ],
      { name: "web", address: "10.0.0.2", listensOn: "::", problems: ["none"], checkRound: 1, visitRound: 1 },
    ].map((it) => utf8Encode(JSON.stringify(it))),
    decode: (input) => decodeGreeting(input) ?? decodeReport(input),
    isRefusal: (result) => "problem" in (result as object),
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  "script-notes": {
    inputBytesMax: 1_024,
    seeds: ["exit 3\n", "Killed\nexit 137\n", ""].map((end) =>
      utf8Encode(`7 (s) h) S 1 7 7 0 -1 4 9 0 0 0 0 0 0 0 20 0 1 0 4242 9 9\n${end}  `),
    ),
    decode: (input) => parseNotes(utf8Decode(input)),
    isRefusal: (notes) => (notes as { leader: unknown }).leader === undefined,
    resultBytesMax: (bytes) => 1000 + 4 * bytes,
  },
  "doctor-message": {
    inputBytesMax: 4_096,
    seeds: [
      { digest: "5f", peers: ["a"] },
      { report, alive: ["a"] },
      { digest: "5f", seeds: ["10.0.0.1:1"] },
      { report: { ...report, surroundings }, seeds: [{ address: "10.0.0.1:1", shared: 0, others: ["a"] }] },
    ].map((it) => utf8Encode(JSON.stringify(it))),
    decode: (input) => [decodeRequest, decodeAnswer].map((decode) => unlessInvalid(() => decode(input))),
    isRefusal: (results) => (results as unknown[]).every((result) => result === undefined),
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
};

/** The documented errors are results; any other is not. */
function unlessInvalid(decode: () => unknown): unknown {
  try {
    return decode();
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof ValiError) return undefined;
    throw error;
  }
}

function channelWith(parts: Partial<Channel>): Channel {
  return {
    peer,
    pendingBytes: 0,
    send: () => true,
    end: ignore,
    pause: ignore,
    resume: ignore,
    stayIdle: ignore,
    abort: ignore,
    ...parts,
  };
}

/** Sends the input twice, so that it is also the payload of a caller that does not wait for "ready". */
function serve(input: Uint8Array): boolean {
  let isAborted = false;
  const abort = () => {
    isAborted = true;
  };
  const handler = server.accept(channelWith({ abort })) as ChannelHandler;
  handler.received(input);
  handler.received(input);
  return isAborted;
}

/** Each message follows a byte with its length. */
function asMessages(...records: readonly RunRecord[]): Uint8Array {
  return concatBytes(...records.map((record) => encodeFrame(record)).flatMap((it) => [Uint8Array.of(it.length), it]));
}

/** Returns the reason of the result. */
function call(input: Uint8Array): string {
  let handler: ChannelHandler | undefined;
  let sent = 0;
  const open = (_member: unknown, _service: string, given: ChannelHandler) => {
    handler = given;
    return channelWith({ send: () => ++sent > 0 });
  };
  const records: RunRecord[] = [];
  const serf = { member: () => peer, memberlist: { channels: { open } } } as never;
  callRun(new CachedChannels(serf, "run"), runRequest("run", "1", request), emptyBytes, (record) =>
    records.push(record),
  );
  for (let at = 0; at < input.length; at += 1 + input[at]!) handler!.received(input.slice(at + 1, at + 1 + input[at]!));
  handler!.ended!();
  assert(sent <= 2, "the payload, which starts the script, is sent at most once");
  assert(records.findIndex(({ Type }) => Type === "result") === records.length - 1, "one result comes, and last");
  return records.at(-1)!.Reason;
}
