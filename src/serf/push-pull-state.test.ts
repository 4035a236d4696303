import { describe, expect, test } from "vitest";
import { memberlistMember } from "../../test/support/fakes/members.ts";
import { utf8Encode } from "../base/bytes.ts";
import { runToEnd, WorkSlice } from "../base/limits/work-slice.ts";
import { isRejected } from "../base/rejected.ts";
import { SimulatedNetwork } from "../simulator/index.ts";
import type { SerfEvent } from "./events/events.ts";
import { ReceivedEvents } from "./events/received-events.ts";
import { SerfMembership } from "./members/serf-membership.ts";
import { decodePushPull, encodePushPull, type PushPullMessage, readPushPull } from "./push-pull-message.ts";
import { type ExchangedState, localState, mergeRemoteState } from "./push-pull-state.ts";
import { ReceivedQueries } from "./queries/received-queries.ts";

const nobody = {
  answerAgain: () => undefined,
  self: () => ({ name: "", tags: {} }),
  acknowledge: () => undefined,
  take: () => undefined,
  mayPassOn: () => true,
};

function createState(name: string, eventBufferLength = 512) {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const told: SerfEvent[] = [];
  const report = (event: SerfEvent) => void told.push(event);
  const refuted: number[] = [];
  const refuteLeave = () => void refuted.push(membership.clock.time);
  const node = { name, isStaying: () => true, refuteLeave, erased: () => undefined, report };
  const membership = new SerfMembership(node, { flapTimeoutMs: 60_000, pruneDelayMs: 6000 }, host);
  const events = new ReceivedEvents(
    {
      options: { eventBufferLength, eventOrderWaitMs: 0 },
      pull: () => false,
      accepted: () => undefined,
      report,
    },
    host,
  );
  const queries = new ReceivedQueries(512, nobody, host);
  membership.memberJoined(memberlistMember(name));
  const userEvents = () =>
    told.filter((event) => event.kind === "user").map((event) => `${event.lamportTime} ${event.name}`);
  return { network, membership, events, queries, told, userEvents, refutations: () => refuted };
}

function remoteState(overrides: Partial<PushPullMessage>): PushPullMessage {
  return {
    kind: "push-pull",
    lamportTime: 1,
    statusTimes: new Map(),
    leftMembers: [],
    eventTime: 1,
    events: [],
    queryTime: 1,
    eventSums: new Uint8Array(0),
    ...overrides,
  };
}

function slot(time: number, ...names: string[]) {
  return { time, items: names.map((name) => ({ name, payload: new Uint8Array(0), ageMs: undefined })) };
}

const regular = { isFirst: false, replay: false, listing: "none", own: undefined, startedMs: 0, nowMs: 0 } as const;

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

/** Merges `remote` into `state`. Returns the names of the members whose leave was passed on. */
function merge(remote: PushPullMessage, state: ExchangedState, replay = true): string[] {
  const passedOn: string[] = [];
  runToEnd(
    mergeRemoteState(
      remote,
      state,
      { ...regular, isFirst: !replay },
      ({ node }) => void passedOn.push(node),
      new WorkSlice(),
    ),
  );
  return passedOn;
}

describe("the local push/pull state", () => {
  test("the local push/pull state contains the clocks, status times, left members and ordered recent events", () => {
    const { membership, events, queries } = createState("self");
    membership.memberJoined(memberlistMember("leaver"));
    membership.receiveLeaveIntent({ kind: "leave", node: "leaver", lamportTime: 6, prune: false });
    membership.memberLeft(memberlistMember("leaver"));
    events.receive({ kind: "user-event", lamportTime: 600, name: "b", payload: utf8Encode("2"), coalesce: true });
    events.receive({ kind: "user-event", lamportTime: 500, name: "a", payload: utf8Encode("1"), coalesce: true });
    expect(localState({ membership, events, queries })).toEqual({
      kind: "push-pull",
      lamportTime: 7,
      statusTimes: new Map([
        ["self", 0],
        ["leaver", 6],
      ]),
      leftMembers: ["leaver"],
      eventTime: 601,
      events: [
        { time: 500, items: [{ name: "a", payload: utf8Encode("1"), ageMs: 0 }] },
        { time: 600, items: [{ name: "b", payload: utf8Encode("2"), ageMs: 0 }] },
      ],
      queryTime: 1,
      eventSums: events.digest(),
    });
  });
});

describe("the push/pull request", () => {
  const hear = ({ events }: ExchangedState, times: readonly number[]) => {
    for (const lamportTime of times)
      events.receive({ kind: "user-event", lamportTime, name: "x", payload: utf8Encode("1"), coalesce: true });
  };

  test("a push/pull request carries a digest that fetches missing old events, but a join carries none", () => {
    const [lagging, other] = [createState("lagging", 4_096), createState("other", 4_096)];
    hear(other, range(1, 1_000));
    hear(
      lagging,
      range(1, 1_000).filter((time) => time !== 70),
    );
    const asked = localState(lagging);
    expect(asked.events).toHaveLength(512);
    const answer = localState(other, false, asked.eventSums);
    expect(answer.events.map(({ time }) => time)).toEqual(range(64, 96));
    expect(answer.eventSums).toHaveLength(0);
    merge(answer, lagging);
    expect(lagging.userEvents().toSorted()).toEqual(other.userEvents().toSorted());

    const join = localState(lagging, true);
    expect(join.eventSums).toHaveLength(0);
    expect(localState(other, true, join.eventSums).events).toHaveLength(512);
  });
});

describe("a large remote state", () => {
  const count = 20_000;
  const names = Array.from({ length: count }, (_, index) => `n${index}`);
  const oneSlot = [{ time: 3, items: names.map((name) => ({ name, payload: utf8Encode("1"), ageMs: 0 })) }];

  test.each([
    ["status times", { statusTimes: new Map(names.map((name) => [name, 5])) }, 4],
    ["who left", { leftMembers: names }, 4],
    ["events of many times", { events: names.map((name, time) => slot(time, name)) }, 12],
    ["events of one time", { events: oneSlot }, 4],
  ])("a large push/pull state is read and merged in slices: %s", (_title, overrides, slicesMin) => {
    const state = createState("self");
    const encoded = encodePushPull(remoteState(overrides));
    function* readAndMerge() {
      const slice = new WorkSlice();
      const remote = yield* readPushPull(encoded, slice);
      if (isRejected(remote)) throw new Error(remote.detail);
      yield* mergeRemoteState(remote, state, regular, () => undefined, slice);
    }
    expect([...readAndMerge()].length).toBeGreaterThanOrEqual(slicesMin);
  });

  test("a push/pull state is rejected if a part is malformed, or if a huge event list is unsorted", () => {
    const broken = encodePushPull(remoteState({ statusTimes: new Map([["web", 5]]), leftMembers: ["left"] }));
    broken[broken.length - 1] = 0xa0;
    expect(decodePushPull(broken)).toMatchObject({ reason: "malformed" });
    const slots = Array.from({ length: 70_000 }, (_, time) => slot(time, "e"));
    expect(isRejected(decodePushPull(encodePushPull(remoteState({ events: slots }))))).toBe(false);
    const shuffled = encodePushPull(remoteState({ events: [...slots, slot(1, "late")] }));
    expect(decodePushPull(shuffled)).toMatchObject({ reason: "too-large" });
  });
});

describe("merging a remote state", () => {
  test("merging a push/pull state advances the clocks exactly to the remote values", () => {
    const state = createState("self");
    merge(remoteState({ lamportTime: 20, eventTime: 30, queryTime: 40 }), state);
    expect([state.membership.clock.time, state.events.clock.time, state.queries.clock.time]).toEqual([20, 30, 40]);
  });

  test("a push/pull that lists a failed member as left marks it as left, at its status time plus one", () => {
    const state = createState("self");
    state.membership.memberJoined(memberlistMember("web"));
    state.membership.receiveJoinIntent({ kind: "join", node: "web", lamportTime: 5 });
    state.membership.memberLeft(memberlistMember("web"));
    merge(remoteState({ statusTimes: new Map([["web", 5]]), leftMembers: ["web"] }), state);
    expect(state.membership.member("web")?.status).toBe("left");
    expect(state.membership.statusTimes().get("web")).toBe(6);
  });

  test("a leave learned from a push/pull is rebroadcast once, and only for a member that is alive locally", () => {
    const state = createState("self");
    for (const name of ["alive", "failed"]) state.membership.memberJoined(memberlistMember(name));
    state.membership.memberLeft(memberlistMember("failed"));
    const left = remoteState({ statusTimes: new Map([["alive", 5]]), leftMembers: ["alive", "failed", "unknown"] });
    expect(merge(left, state)).toEqual(["alive"]);
    expect(state.membership.member("alive")?.status).toBe("leaving");
    expect(merge(left, state)).toEqual([]);
  });

  test("repeated push/pulls do not raise the status time of a known leave", () => {
    const [a, b] = [createState("a"), createState("b")];
    for (const { membership } of [a, b]) {
      membership.memberJoined(memberlistMember("web"));
      membership.receiveLeaveIntent({ kind: "leave", node: "web", lamportTime: 5, prune: false });
      membership.memberLeft(memberlistMember("web"));
    }
    for (let exchange = 0; exchange < 10; exchange++) {
      merge(localState(a), b);
      merge(localState(b), a);
    }
    expect(a.membership.statusTimes().get("web")).toBe(5);
    expect(b.membership.statusTimes().get("web")).toBe(5);
  });

  test("a node reannounces itself if a push/pull has a newer status time for it than its own", () => {
    const { refutations, ...state } = createState("self");
    merge(remoteState({ statusTimes: new Map([["self", 0]]) }), state);
    expect(refutations()).toEqual([]);
    merge(remoteState({ statusTimes: new Map([["self", 7]]) }), state);
    // The refutation's time is later than the received 7, so that all members accept it.
    expect(refutations()).toEqual([8]);
    expect(state.membership.statusTimes().get("self")).toBe(0);
  });

  test("a newer status time in a push/pull acts as a join intent", () => {
    const state = createState("self");
    state.membership.memberJoined(memberlistMember("web"));
    state.membership.receiveLeaveIntent({ kind: "leave", node: "web", lamportTime: 5, prune: false });
    merge(remoteState({ statusTimes: new Map([["web", 9]]) }), state);
    expect(state.membership.member("web")?.status).toBe("alive");
    expect(state.membership.clock.time).toBe(10);
  });

  test("events from a push/pull are delivered in Lamport order, even if the ring buffer has wrapped", () => {
    const state = createState("self");
    const events = [slot(513, "fourth"), slot(514, "fifth"), slot(3, "first", "second"), slot(512, "third")];
    merge(remoteState({ eventTime: 515, events }), state);
    expect(state.userEvents()).toEqual(["3 first", "3 second", "512 third", "513 fourth", "514 fifth"]);
  });

  test("events from a push/pull are delivered with coalescing disabled", () => {
    const state = createState("self");
    merge(remoteState({ eventTime: 4, events: [slot(3, "deploy")] }), state);
    expect(state.told.at(-1)).toMatchObject({ name: "deploy", coalesce: false });
  });

  test("a join without replay never delivers earlier events, even in a later push/pull", () => {
    const state = createState("self");
    merge(remoteState({ eventTime: 4, events: [slot(3, "deploy")] }), state, false);
    merge(remoteState({ eventTime: 5, events: [slot(3, "deploy"), slot(4, "restart")] }), state);
    expect(state.userEvents()).toEqual(["4 restart"]);
  });
});
