import { describe, expect, test } from "vitest";
import { utf8Encode } from "../../base/bytes.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { EventHistory } from "./event-history.ts";

function createHistory(): EventHistory {
  return new EventHistory(4_096, new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" }));
}

/** Adds one event for each Lamport time from `from` to just before `to`. */
function addAll(history: EventHistory, from: number, to: number, bytes = 3): void {
  for (let time = from; time < to; time++)
    history.add(time, { name: "deploy", payload: utf8Encode(`${time}`.padEnd(bytes)) });
}

describe("the events in a push/pull answer", () => {
  const times = (events: readonly { readonly time: number }[]) => events.map(({ time }) => time);

  test("a push/pull answer contains the block of events that the initiator lacks, however old", () => {
    const one = createHistory();
    const other = createHistory();
    addAll(one, 1, 1_000);
    addAll(other, 1, 70);
    addAll(other, 71, 1_000);
    expect(times(one.eventsFor(other.digest()))).toEqual(Array.from({ length: 32 }, (_, index) => 64 + index));
  });

  test("a member that sends no digest gets the events of the last 512 Lamport times", () => {
    const history = createHistory();
    addAll(history, 1, 1_000);
    const events = times(history.eventsFor(new Uint8Array(0)));
    expect(events).toHaveLength(512);
    expect(events.at(-1)).toBe(999);
  });

  test("a push/pull answer omits events from before the initiator joined", () => {
    const one = createHistory();
    const other = createHistory();
    addAll(one, 1, 1_000);
    expect(other.digest()).toEqual(new Uint8Array(0));
    expect(other.beginAt(960)).toBe(true);
    expect(other.beginAt(990)).toBe(false);
    addAll(other, 999, 1_000);
    expect(times(one.eventsFor(other.digest()))[0]).toBe(960);
  });

  test("the events in a push/pull answer are limited to about 4 MB", () => {
    const history = createHistory();
    addAll(history, 1, 1_001, 9_000);
    const beginner = createHistory();
    addAll(beginner, 1, 2);
    const { length } = history.eventsFor(beginner.digest());
    expect(length).toBeGreaterThan(400);
    expect(length).toBeLessThan(470);
  });
});
