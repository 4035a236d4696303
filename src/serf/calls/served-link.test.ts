import { expect, test } from "vitest";
import { SerfCluster } from "../../../test/support/fakes/serf-cluster.ts";
import { emptyBytes, utf8Decode } from "../../base/bytes.ts";
import { callNameBytesMax, encodeCallRequest } from "../../wire/call-messages.ts";
import {
  type CallRecord,
  decodeRecords,
  type RecordKind,
  recordHeadBytes,
  writeRecordHead,
} from "../../wire/call-records.ts";
import { Dispatcher } from "./dispatcher.ts";
import { ServedLink } from "./served-link.ts";

const name = "n".repeat(callNameBytesMax);
const bytesMax = 1024 * 1024;

function record(kind: RecordKind, id: number, body = emptyBytes): Uint8Array {
  const batch = new Uint8Array(recordHeadBytes + body.length);
  writeRecordHead(batch, 0, kind, id, body.length);
  batch.set(body, recordHeadBytes);
  return batch;
}

const request = (id: number, bytes = 0) =>
  record("request", id, encodeCallRequest({ name, payload: new Uint8Array(bytes) }));

/** Returns what a member does with these records. Its handler never returns. */
function serve(batches: readonly Uint8Array[], isDraining = false): string {
  const cluster = new SerfCluster(1);
  const { host, serf } = cluster.start("web", { callBytesMax: bytesMax, servedBytesMax: bytesMax, servedCallsMax: 2 });
  const { clock, metrics, timers } = host;
  const deps = { clock, metrics, timers, serf, soon: (flush: () => void) => timers.after(0, flush) };
  const trace: string[] = [];
  const dispatcher = Object.assign(new Dispatcher(deps), { isDraining });
  dispatcher.add(name, ({ id }) => trace.push(`started ${id}`));
  const send = (batch: Uint8Array) =>
    trace.push(...(decodeRecords(batch) as CallRecord[]).map(({ kind, piece }) => utf8Decode(piece) || kind)) > 0;
  const channel = { peer: { name: "ops" }, send, abort: (reason: string) => trace.push(reason) };
  const { handler } = new ServedLink(deps, dispatcher, channel as never, () => undefined);
  for (const batch of batches) {
    handler.received(batch);
    cluster.network.run(100);
  }
  return trace.join(", ");
}

test.each([
  ["answers a ping, and ignores a late cancellation", [record("ping", 1), record("cancel", 1)], /^ping$/],
  ["closes the channel at a ping with a body", [record("ping", 1, Uint8Array.of(1))], /unexpected record "ping"/],
  ["closes the channel at an answer", [record("ok", 1)], /unexpected record "ok"/],
  [
    "closes the channel at an ID that is in use",
    [request(1), request(1)],
    /^started 1, an unexpected record "request"/,
  ],
  [
    "refuses calls beyond servedCallsMax",
    [request(1), request(2), request(3)],
    /^started 1, started 2, .*servedCallsMax is 2$/,
  ],
  [
    "admits the largest call, but none beyond servedBytesMax",
    [request(1, bytesMax), request(2)],
    /^started 1, .*servedBytesMax/,
  ],
  ["does not count a refused call", [request(1, bytesMax + 1), request(2)], /callBytesMax.*, started 2$/],
  ["refuses a larger call before it has arrived", [request(1, bytesMax + 1).subarray(0, 99)], /callBytesMax/],
])("a member that serves calls %s", (_, batches, expected) => {
  expect(serve(batches)).toMatch(expected);
});

test("a member that has left admits no call", () => {
  expect(serve([request(1)], true)).toBe("the member has left");
});
