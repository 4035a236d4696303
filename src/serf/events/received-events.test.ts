import { describe, expect, test } from "vitest";
import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { finish, WorkSlice } from "../../base/work-slice.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import type { UserEventMessage } from "../messages.ts";
import type { SerfEvent } from "./events.ts";
import { ReceivedEvents } from "./received-events.ts";

function createUserEvents() {
  const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
  const told: string[] = [];
  const report = (event: SerfEvent) => {
    if (event.kind === "user") told.push(`${event.lamportTime} ${event.name} ${utf8Decode(event.payload)}`.trim());
  };
  const options = { eventBufferLength: 512, eventOrderWaitMs: 0 };
  const received: string[] = [];
  const events = new ReceivedEvents(
    { options, report, pull: () => false, accepted: ({ name }, source) => void received.push(`${name} ${source}`) },
    host,
  );
  return { host, told, received, events };
}

function message(name: string, lamportTime: number, payload = ""): UserEventMessage {
  return { kind: "user-event", name, lamportTime, payload: utf8Encode(payload), coalesce: true };
}

describe("receiving a user event", () => {
  test("tells it once and passes it on once", () => {
    const { host, told, events } = createUserEvents();
    expect(events.receive(message("deploy", 5, "v1"))).toBe(true);
    expect(events.receive(message("deploy", 5, "v1"))).toBe(false);
    expect(told).toEqual(["5 deploy v1"]);
    expect(host.metrics.counters.get("serf.events")).toBe(1);
    expect(host.metrics.counters.get("serf.events.deploy")).toBe(1);
  });

  test("takes events of one time and name for different if their payloads are", () => {
    const { told, events } = createUserEvents();
    expect(events.receive(message("deploy", 5, "v1"))).toBe(true);
    expect(events.receive(message("deploy", 5, "v2"))).toBe(true);
    expect(told).toHaveLength(2);
  });

  test("moves the clock beyond the event's time", () => {
    const { events } = createUserEvents();
    events.receive(message("deploy", 41));
    expect(events.clock.time).toBe(42);
  });

  test("refuses what is older than the buffer reaches, with a warning a minute", () => {
    const { host, told, events } = createUserEvents();
    events.receive(message("new", 1000));
    expect(events.receive(message("old", 488))).toBe(false);
    expect(events.receive(message("older", 1))).toBe(false);
    expect(events.receive(message("within reach", 489))).toBe(true);
    expect(told).toEqual(["1000 new", "489 within reach"]);
    expect(host.logger.lines.map(({ level, message: text }) => `${level} ${text}`)).toEqual([
      "WARN serf: received old event old from time 488 (current: 1001)",
    ]);
  });

  test("ignores what a former process of this node has seen", () => {
    const { told, events } = createUserEvents();
    events.resumeAfter(9);
    events.resumeAfter(2);
    expect(events.receive(message("old", 9))).toBe(false);
    expect(events.receive(message("new", 10))).toBe(true);
    expect(told).toEqual(["10 new"]);
  });

  test("says whether gossip or a push/pull brought it; this node's own events are not received", () => {
    const { received, events } = createUserEvents();
    events.addOwn(message("own", 1));
    events.receive(message("gossiped", 2));
    const items = [{ name: "pulled", payload: new Uint8Array(0), ageMs: 0 }];
    const meeting = { isFirst: false, replay: false, listing: "none", own: undefined, startedMs: 0, nowMs: 0 } as const;
    finish(events.merge({ eventTime: 4, events: [{ time: 3, items }] }, meeting, new WorkSlice()));
    expect(received).toEqual(["gossiped gossip", "pulled push-pull"]);
  });

  test("keeps no view of the packet it came in", () => {
    const { events } = createUserEvents();
    const event = message("deploy", 5, "v1");
    events.receive(event);
    event.payload.fill(0);
    expect(events.recent()).toEqual([{ time: 5, items: [{ name: "deploy", payload: utf8Encode("v1"), ageMs: 0 }] }]);
  });
});
