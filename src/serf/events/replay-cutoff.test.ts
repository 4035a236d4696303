import { describe, expect, test } from "vitest";
import {
  isIntroduction,
  isOld,
  type Meeting,
  moveCutoff,
  noCutoff,
  type ReplayCutoff,
  recordRepeat,
} from "./replay-cutoff.ts";

const gossiped = (lamportTime: number, arrivedMs: number) => ({ by: "gossip", lamportTime, arrivedMs }) as const;
const listed = (lamportTime: number, sentAtMs?: number) => ({ by: "push-pull", lamportTime, sentAtMs }) as const;

describe("old and new events at the replay cutoff", () => {
  const cutoff: ReplayCutoff = {
    restoredTime: 3,
    sinceMs: 1_000,
    sinceTime: 20,
    gossip: { fromMs: 2_000, untilMs: 9_000 },
    strangers: { beforeTime: 6, beforeMs: 5_000 },
  };

  test.each([
    ["up to the snapshot's time is old, whatever its age", listed(3, 8_000), true],
    ["from before the replay cutoff is old, whatever its Lamport time", listed(50, 999), true],
    ["from after the replay cutoff is new, also of a clock that is behind", listed(6, 1_000), false],
    ["without an age is old before the Lamport time of the replay cutoff", listed(19), true],
    ["without an age is new from that time on", listed(20), false],
    ["that gossip brings right after a restart is a repeat", gossiped(19, 1_999), true],
    ["that gossip brings later is new", gossiped(19, 2_000), false],
    ["that gossip brings long after the first push/pull is judged by its time", gossiped(19, 9_001), true],
    ["that gossip brings with a later time is new", gossiped(20, 0), false],
    ["in the history of another cluster is old", listed(5, 4_999), true],
    ["of such a time from after that join is new", listed(5, 5_000), false],
    ["in the answer of strangers is old", { ...listed(50, 8_000), by: "introduction" } as const, true],
  ])("an event %s", (_, event, expected) => {
    expect(isOld(event, cutoff)).toBe(expected);
  });

  test.each([
    ["after a few repeats is new if its time is later", [10, 11], gossiped(12, 2_000), false],
    ["after a few repeats is old if its time is not", [10, 11], gossiped(11, 2_000), true],
    ["after the repeats of a burst is old", [10, 50], gossiped(60, 2_899), true],
    ["a second after the repeats of a burst is new", [10, 50], gossiped(60, 2_900), false],
  ])("a gossiped event that arrives %s", (_, times, event, expected) => {
    const later = times.reduce<ReplayCutoff>((one, time) => recordRepeat(one, time, 1_900), {
      ...cutoff,
      sinceTime: 100,
    });
    expect(isOld(event, later)).toBe(expected);
  });

  test.each([
    [
      "from the first member's time on is new, also after a second answer",
      { listedTime: 15 },
      gossiped(15, 9_001),
      false,
    ],
    ["before that time is old", { listedTime: 15 }, gossiped(14, 9_001), true],
    ["far behind the history of a later member is old", { historyTime: 1_000 }, gossiped(744, 9_001), true],
    ["close to that history is new", { historyTime: 1_000 }, gossiped(745, 9_001), false],
    [
      "far ahead of the clock is old at a blind node",
      { blindUntilMs: 99 },
      { ...gossiped(52, 98), clockTime: 20 },
      true,
    ],
    ["close to the clock is new there", { blindUntilMs: 99 }, { ...gossiped(51, 98), clockTime: 20 }, false],
    ["close to the clock is old there after a burst", { blindUntilMs: 99, hasSeenBurst: true }, gossiped(51, 98), true],
  ])("a gossiped event %s", (_, fields, event, expected) => {
    expect(isOld(event, { ...cutoff, ...fields })).toBe(expected);
  });

  test("a gossiped event far behind the members' Lamport clock counts as old", () => {
    const later = { ...cutoff, sinceTime: 1_000 };
    expect([744, 745].map((time) => isOld(gossiped(time, 2_000), later))).toEqual([true, false]);
  });
});

describe("moving the replay cutoff at a push/pull", () => {
  const [startedMs, beganMs, nowMs] = [100, 5_000, 5_010];
  const newcomer = { beganMs, isNewcomer: true };
  const member = { beganMs, isNewcomer: false };
  const joined = { restoredTime: 0, sinceMs: 200, sinceTime: 2 };
  const sinceStart = { restoredTime: 0, sinceMs: startedMs, sinceTime: 9 };
  const strangers = { beforeTime: 7, beforeMs: beganMs };
  type Row = [string, Partial<Meeting> & { readonly hasAges?: false }, ReplayCutoff, boolean];

  test.each<Row>([
    [
      "of a first join skips all before it",
      { isFirst: true, own: newcomer },
      { ...sinceStart, sinceMs: beganMs },
      true,
    ],
    ["of a first join with replay skips nothing", { isFirst: true, own: newcomer, replay: true }, noCutoff, false],
    [
      "of a rejoin skips all before the start",
      { isFirst: true, own: newcomer, listing: "gone" },
      { ...sinceStart, reserve: { fromMs: 1_100, untilMs: nowMs } },
      false,
    ],
    ["that a member begins with a new node skips all before its start", { isFirst: true }, sinceStart, false],
    [
      "without ages after an unnoticed restart also trusts gossip",
      { isFirst: true, own: newcomer, listing: "living", hasAges: false },
      { ...sinceStart, gossip: { fromMs: 1_100, untilMs: 10_010 } },
      false,
    ],
    [
      "without ages after a noticed restart trusts the gossip before it",
      { isFirst: true, own: newcomer, listing: "gone", hasAges: false },
      { ...sinceStart, gossip: { fromMs: 1_100, untilMs: nowMs } },
      false,
    ],
    [
      "with ages after such a restart keeps gossip in reserve",
      { isFirst: true, listing: "living" },
      { ...sinceStart, reserve: { fromMs: 1_100, untilMs: 10_010 } },
      false,
    ],
    [
      "with a member that has forgotten it trusts the gossip of those that probed it",
      { isFirst: true, wasMember: true, hasAges: false },
      { ...sinceStart, gossip: { fromMs: 1_100, untilMs: nowMs } },
      false,
    ],
    [
      "of a restarted node with a member that never heard of it keeps the events since its start",
      { isFirst: true, own: newcomer, wasMember: true },
      { ...sinceStart, reserve: { fromMs: 1_100, untilMs: nowMs } },
      false,
    ],
    [
      "without ages trusts no gossip that has jumped back like the backlog of a burst",
      { isFirst: true, listing: "living", hasAges: false, earlyTimes: [40, 8] },
      sinceStart,
      false,
    ],
    ["between members skips nothing more", { listing: "living" }, joined, false],
    ["of a late return skips by time", { listing: "gone", returnTime: 8 }, { ...joined, sinceTime: 8 }, false],
    ["that strangers begin skips nothing more: they may be a lost half", {}, joined, false],
    ["of a member's join to its cluster skips nothing more", { own: member, listing: "gone" }, joined, false],
    ["of a member's join to strangers skips their events", { own: member }, { ...joined, strangers }, true],
    ["of that join skips by time without ages", { own: member, hasAges: false }, { ...joined, sinceTime: 9 }, true],
    ["with a second seed keeps events since the first answer", { own: newcomer }, { ...joined, strangers }, false],
    [
      "with a second seed skips by time without ages",
      { own: newcomer, listing: "living", hasAges: false },
      { ...joined, sinceTime: 9 },
      false,
    ],
  ])("a push/pull %s", (_, given, expected, skipsAll) => {
    const meeting: Meeting = {
      isFirst: false,
      replay: false,
      listing: "none",
      own: undefined,
      startedMs,
      nowMs,
      ...given,
    };
    const items = [{ name: "deploy", payload: new Uint8Array(), ageMs: given.hasAges === false ? undefined : 1 }];
    const remote = { eventTime: 9, events: [{ time: 7, items }] };
    expect(moveCutoff(meeting.isFirst ? noCutoff : joined, meeting, remote)).toEqual(expected);
    expect(isIntroduction(meeting)).toBe(skipsAll);
  });
});
