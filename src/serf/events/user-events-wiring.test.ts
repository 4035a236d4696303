/** How `UserEvents` connects the pacer, anti-entropy and the push/pulls with HashiCorp agents. */

import { expect, test } from "vitest";
import { emptyBytes } from "../../base/bytes.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { UserEvents } from "./user-events.ts";

const event = { name: "a", payload: emptyBytes, coalesce: false };

/** The node "self" beside the serf-ts member "ts", and the HashiCorp agent "go", which never answers a push/pull. */
function createEvents(aliveCount = 3) {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const names = ["go", "self", "ts"];
  const world = { hasRoom: true, sent: 0, asked: [] as string[] };
  const memberlist = {
    aliveCount,
    options: { nodeName: "self" },
    members: () => names.map((name) => ({ name })),
    exchangeState: (suits: (name: string) => boolean) => world.asked.push(...names.filter(suits)) > 0,
  };
  const deps = {
    options: {
      eventBufferLength: 512,
      eventOrderWaitMs: 0,
      eventsPerSecond: 100,
      eventsWaitingMax: 9,
      userEventBytesMax: 512,
    },
    broadcasts: { events: { clear() {} }, hasRoomForEvent: () => world.hasRoom, send: () => world.sent++ },
    peerKinds: { isHashicorp: (name: string) => name === "go", supportsPull: (name: string) => name === "ts" },
    memberlist: () => memberlist,
    joining: () => ({ hasJoined: false }),
    report() {},
    renumbered() {},
  };
  const events = new UserEvents(deps as never, host);
  const receive = (lamportTime: number) => events.received.receive({ kind: "user-event", lamportTime, ...event });
  return { network, host, world, events, receive };
}

test.each([
  [1, 1],
  [2, 0],
])("with %i live members and a full queue, a node sends %i events", (aliveCount, sent) => {
  const { events, world } = createEvents(aliveCount);
  world.hasRoom = false;
  events.send(event, () => undefined);
  expect(world.sent).toBe(sent);
});

test("a gap makes a node ask a serf-ts member, and many events a HashiCorp agent", () => {
  const [gap, many] = [createEvents(), createEvents()];
  for (const time of [1, 3]) gap.receive(time);
  gap.network.run(500);
  for (let time = 1; time <= 16; time++) many.receive(time);
  many.network.run(90);
  expect([gap.world.asked, many.world.asked]).toEqual([["ts"], ["go"]]);
  expect(many.host.metrics.counters.get("serf.events.visits")).toBe(1);
});

test("the caller of an event that was reported before gets one answer, also if the event is too large", () => {
  const { events } = createEvents();
  const answers: unknown[] = [];
  for (const payload of [emptyBytes, new Uint8Array(100_000)])
    events.sendReported({ ...event, payload }, (error) => answers.push(error?.code));
  expect(answers).toEqual([undefined, "USER_EVENT_TOO_LARGE"]);
});

test("a lone node keeps a copy of each payload, because its caller can reuse the bytes", () => {
  const { events } = createEvents(1);
  const payload = Uint8Array.of(1);
  events.send({ ...event, payload }, () => undefined);
  payload.fill(0);
  expect([...events.lone.end(true)[0]!.payload]).toEqual([1]);
});
