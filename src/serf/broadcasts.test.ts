import { describe, expect, test } from "vitest";
import { SimulatedNetwork } from "../simulator/index.ts";
import { Broadcasts } from "./broadcasts.ts";

const nowhere = {
  packetBytesMax: () => 1390,
  receivers: () => [],
  send: () => undefined,
  sendsDirectly: () => false,
};

function createBroadcasts() {
  const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
  const broadcasts = new Broadcasts({ retransmitMult: 1, nodeCount: () => 1, ...nowhere }, host);
  const message = (first: number, bytes: number) => ({ message: new Uint8Array(bytes).fill(first, 0, 1) });
  const take = (overheadBytes: number, bytesMax: number) =>
    broadcasts.take(overheadBytes, bytesMax).map(([first]) => first);
  return { host, broadcasts, message, take };
}

describe("Serf's broadcast queues", () => {
  test("intents are broadcast before queries, and queries before user events", () => {
    const { broadcasts, message, take } = createBroadcasts();
    broadcasts.events.queue(message(3, 100));
    broadcasts.queries.queue(message(2, 100));
    broadcasts.intents.queue(message(1, 100));
    expect(take(2, 1400)).toEqual([1, 2, 3]);
  });

  test("intents, queries and user events share the space of one gossip packet", () => {
    const { host, broadcasts, message, take } = createBroadcasts();
    broadcasts.intents.queue(message(1, 500));
    broadcasts.queries.queue(message(2, 500));
    broadcasts.events.queue(message(3, 500));
    broadcasts.events.queue(message(4, 94));
    expect(take(2, 1100)).toEqual([1, 2, 4]);
    expect(take(2, 1100)).toEqual([3]);
    expect(host.metrics.samples.get("serf.msgs.sent")).toEqual({ count: 4, sum: 1594, max: 500 });
  });

  test("the query and event broadcast queues stay bounded between two depth checks", () => {
    const { broadcasts, message } = createBroadcasts();
    for (let index = 0; index < 20_000; index++) broadcasts.queries.queue(message(1, 10));
    expect(broadcasts.queries.length).toBe(16_384);
    for (let index = 0; index < 2_000; index++) broadcasts.events.queue(message(1, 10));
    expect(broadcasts.events.length).toBe(1_024);
  });
});

test("a user event is accepted while the broadcast queue has space, or if it is sent directly", () => {
  const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
  let sendsDirectly = false;
  const options = { ...nowhere, retransmitMult: 4, nodeCount: () => 10, sendsDirectly: () => sendsDirectly };
  const broadcasts = new Broadcasts(options, host);
  const queue = () => broadcasts.events.queue({ message: new Uint8Array(10) });
  for (let i = 0; i < 1_023; i++) queue();
  expect(broadcasts.hasRoomForEvent(10)).toBe(true);
  queue();
  expect(broadcasts.hasRoomForEvent(10)).toBe(false);
  sendsDirectly = true;
  expect(broadcasts.hasRoomForEvent(10)).toBe(true);
});
