/**
 * The checkers, checked: each test plants a bug into the protocol, and the checker that is there for it has to find it. Without a bug, the same
 * scenario passes.
 */

import { readFileSync } from "node:fs";
import { afterEach, describe, expect, test } from "vitest";
import { Channels } from "../../src/memberlist/channels/channels.ts";
import { BroadcastQueue } from "../../src/memberlist/gossip/broadcast-queue.ts";
import { Dissemination } from "../../src/memberlist/gossip/dissemination.ts";
import { Inbox } from "../../src/memberlist/gossip/inbox.ts";
import { PacketSender } from "../../src/memberlist/gossip/packet-sender.ts";
import { MemberTable } from "../../src/memberlist/members/member-table.ts";
import { Membership } from "../../src/memberlist/members/membership.ts";
import { OwnName } from "../../src/memberlist/members/own-name.ts";
import { Suspicions } from "../../src/memberlist/probe/suspicions.ts";
import { PushPull } from "../../src/memberlist/sync/push-pull.ts";
import { CallClient } from "../../src/serf/calls/call-client.ts";
import { CallLink } from "../../src/serf/calls/call-link.ts";
import { EventOrder } from "../../src/serf/events/event-order.ts";
import { ReceivedEvents } from "../../src/serf/events/received-events.ts";
import { ReportedEvents } from "../../src/serf/events/reported-events.ts";
import { GossipDelegate } from "../../src/serf/gossip-delegate.ts";
import { HeldEvents } from "../../src/serf/join/held-events.ts";
import { SeedPingLoop } from "../../src/serf/join/seed-ping-loop.ts";
import { LamportBuffer } from "../../src/serf/lamport-buffer.ts";
import { LamportClock } from "../../src/serf/lamport-clock.ts";
import { SerfMembership } from "../../src/serf/members/serf-membership.ts";
import { OpenQuery } from "../../src/serf/queries/open-query.ts";
import { Queries } from "../../src/serf/queries/queries.ts";
import { ReceivedQueries } from "../../src/serf/queries/received-queries.ts";
import { Snapshot } from "../../src/serf/snapshots/snapshot.ts";
import { SnapshotWriter } from "../../src/serf/snapshots/snapshot-writer.ts";
import { Upkeep } from "../../src/serf/upkeep.ts";
import { drawScenario, runScenario, type Scenario, type Step, type Violation } from "../../src/simulator/index.ts";
import { fixedSeeds } from "./swarm/fixed-seeds.ts";

/** A day on which everything happens to five nodes, and nothing that the protocol does not get over. */
const eventful: Scenario = {
  snapshots: true,
  steps: [
    { kind: "addNodes", count: 5, tags: { role: "web" } },
    { kind: "wait", ms: 5_000 },
    { kind: "event", node: "n2", count: 3 },
    { kind: "query", node: "n3" },
    { kind: "setTags", nodes: ["n4"], tags: { role: "db" } },
    { kind: "wait", ms: 5_000 },
    { kind: "pause", nodes: ["n5"], forMs: 20_000 },
    { kind: "wait", ms: 30_000 },
    { kind: "partition", groups: [["n1..n2"], ["n3..n5"]] },
    { kind: "event", node: "n4", count: 3 },
    { kind: "wait", ms: 40_000 },
    { kind: "heal" },
    { kind: "wait", ms: 60_000 },
    { kind: "crash", nodes: ["n3"] },
    { kind: "wait", ms: 20_000 },
    { kind: "restart", nodes: ["n3"] },
    { kind: "wait", ms: 10_000 },
    { kind: "leave", nodes: ["n5"] },
    { kind: "query", node: "n1" },
    { kind: "wait", ms: 10_000 },
    { kind: "calm" },
  ],
};

const formed: Step[] = [
  { kind: "addNodes", count: 3 },
  { kind: "wait", ms: 5_000 },
];

const restartedSeed: Step[] = [
  ...formed,
  { kind: "leave", nodes: ["n1"] },
  { kind: "wait", ms: 60_000 },
  { kind: "restart", nodes: ["n1"], seeds: "own" },
];

/** Takes the step while n3 is suspected, and again in a calm cluster. */
function besidePausedMember(step: Step): Scenario {
  const paused: Step[] = [
    { kind: "pause", nodes: ["n3"] },
    { kind: "wait", ms: 3_000 },
  ];
  return {
    steps: [...formed, ...paused, step, { kind: "wait", ms: 10_000 }, { kind: "calm" }, step, { kind: "calm" }],
  };
}

const repairs: (() => void)[] = [];

function removeBugs(): void {
  for (const repair of repairs.splice(0).reverse()) repair();
}

afterEach(removeBugs);

/** Returns the checkers that complain with the first seed with which any does. */
function complaints(scenario: Scenario = eventful): string[] {
  for (const seed of [1, 2, 3]) {
    const { violations } = runScenario(scenario, { seed });
    if (violations.length > 0) return violations.map(({ checker }) => checker);
  }
  return [];
}

/** The checker finds the bug that is planted now, and the scenario passes without it. */
function expectOnlyWithBug(checker: string, scenario: Scenario): void {
  expect(complaints(scenario)).toContain(checker);
  removeBugs();
  expect(complaints(scenario)).toEqual([]);
}

/** Returns the first violation in the fixed scenarios of the swarm that have such a step. Tries `likely` first. */
function firstComplaintOfSwarm(needed: Step["kind"], likely?: number): Violation | undefined {
  const { firstSeed, lastSeed } = fixedSeeds;
  const seeds = Array.from({ length: lastSeed - firstSeed + 1 }, (_, index) => firstSeed + index);
  for (const seed of seeds.sort((a, b) => Number(b === likely) - Number(a === likely))) {
    const scenario = drawScenario(seed, fixedSeeds);
    if (!scenario.steps.some(({ kind }) => kind === needed)) continue;
    const [violation] = runScenario(scenario, { seed }).violations;
    if (violation !== undefined) return violation;
  }
  return undefined;
}

function regression(name: string): Scenario {
  return JSON.parse(readFileSync(new URL(`regressions/${name}.json`, import.meta.url), "utf8"));
}

// biome-ignore lint/suspicious/noExplicitAny: methods and fields of all kinds are broken here
type Anything = any;
type Mutation = (real: (...args: Anything[]) => Anything, self: Anything, args: Anything[]) => unknown;

/** Wraps a method: the mutation gets the real one, the object, and what it was called with. */
function mutate(prototype: object, method: string, mutation: Mutation): void {
  const target = prototype as Anything;
  const real = target[method];
  expect(real, method).toBeTypeOf("function");
  // A spy would record each call, and so keep every cluster in memory.
  target[method] = function (this: Anything, ...args: Anything[]) {
    return mutation(real.bind(this), this, args);
  };
  repairs.push(() => {
    target[method] = real;
  });
}

test("the checkers report no violation if no bug is planted", () => {
  expect(complaints()).toEqual([]);
});

describe("planted bugs", () => {
  test("the checkers detect a node that stores a lower incarnation", () => {
    mutate(MemberTable.prototype, "setIncarnation", (real, _, [row, incarnation]) =>
      real(row, incarnation > 2 ? incarnation - 2 : incarnation),
    );
    expect(complaints()).toContain("incarnations");
  });

  test("the checkers detect a dead member that is revived by a stale alive message", () => {
    mutate(Membership.prototype, "receiveAlive", (real, self, [alive]) => {
      const row = self.deps.table.find(alive.node);
      const isGone = row >= 0 && ["dead", "left"].includes(self.deps.table.stateOf(row));
      if (isGone) self.deps.table.setState(row, "alive", self.deps.clock.monotonicMs());
      else real(alive);
    });
    expect(complaints()).toContain("transitions");
  });

  test("the checkers detect tags that change without a new incarnation", () => {
    mutate(Membership.prototype, "announceSelf", (real, self, [told]) => {
      const { table, options } = self.deps;
      const before = table.find(options.nodeName) < 0 ? 0 : table.incarnationOf(table.find(options.nodeName));
      real(told);
      if (before > 0) table.setIncarnation(table.find(options.nodeName), before);
    });
    expect(complaints()).toContain("announcements");
  });

  test("the checkers detect a node that accepts its own death instead of refuting it", () => {
    mutate(Membership.prototype, "refute", (_, self, [accused]) => {
      const { table, options } = self.deps;
      table.setIncarnation(table.find(options.nodeName), accused);
      table.setState(table.find(options.nodeName), "dead", self.deps.clock.monotonicMs());
    });
    expect(complaints()).toContain("own-life");
  });

  test("the checkers detect a suspicion that continues after its refutation", () => {
    mutate(Suspicions.prototype, "end", () => undefined);
    expect(complaints()).toContain("bounds");
  });

  test("the checkers detect a member broadcast that does not replace the older one in the queue", () => {
    mutate(BroadcastQueue.prototype, "queue", (real, _, [{ message, finished }]) => real({ message, finished }));
    const busy: Step[] = Array.from({ length: 12 }, (_, index) => ({
      kind: "setTags",
      nodes: ["n1"],
      tags: { at: `${index}` },
    }));
    expect(
      complaints({
        steps: [{ kind: "addNodes", count: 2 }, { kind: "wait", ms: 5_000 }, ...busy, { kind: "wait", ms: 100 }],
      }),
    ).toContain("bounds");
  });

  test("the checkers detect a Lamport clock that follows the latest message even backwards", () => {
    mutate(LamportClock.prototype, "witness", (_, self, [time]) => {
      self.now = time + 1;
    });
    expect(complaints()).toContain("lamport-clocks");
  });

  test("the checkers detect user events that are not deduplicated", () => {
    mutate(LamportBuffer.prototype, "admissionOf", (real, _, args) => {
      const admission = real(...args);
      // Of queries the buffer keeps numbers.
      return admission === "too-old" || typeof args[2] === "number" ? admission : "new";
    });
    expect(complaints()).toContain("user-events");
  });

  test("the checkers detect a push/pull that omits user events", () => {
    mutate(ReceivedEvents.prototype, "recent", () => []);
    expect(complaints()).toContain("user-events");
  });

  test("the checkers detect user events from a push/pull that are delivered out of order", () => {
    mutate(EventOrder.prototype, "takeAll", (_, self, [events]) => {
      for (const [, event] of events.toReversed()) self.deliver(event);
    });
    const late: Scenario = {
      steps: [
        { kind: "addNodes", count: 3 },
        { kind: "wait", ms: 5_000 },
        { kind: "event", count: 1 },
        { kind: "wait", ms: 2_000 },
        { kind: "event", count: 1 },
        { kind: "wait", ms: 2_000 },
        { kind: "addNodes", count: 1 },
        { kind: "calm" },
      ],
    };
    expect(complaints(late)).toContain("event-order");
  });

  test("the checkers detect a query that is delivered again each time it is received", () => {
    mutate(ReceivedQueries.prototype, "receive", (real, self, [query]) => {
      const isNews = real(query);
      if (!isNews) self.receiver.take(query);
      return isNews;
    });
    expect(complaints()).toContain("query-answers");
  });

  test("the checkers detect a query response that is counted twice", () => {
    mutate(OpenQuery.prototype, "receive", (real, self, [response]) => {
      real(response);
      self.responses.delete(response.from);
      real(response);
    });
    expect(complaints()).toContain("query-answers");
  });

  test("the checkers detect a snapshot that does not record the event clock", () => {
    mutate(Snapshot.prototype, "recordEvent", () => undefined);
    expect(complaints()).toContain("snapshots");
  });

  test("the checkers detect a node that reports an event before its snapshot has it", () => {
    mutate(SnapshotWriter.prototype, "scheduleWrite", (real, self) => void self.host.timers.after(500, real));
    mutate(Snapshot.prototype, "whenSynced", (_real, _self, [report]) => report());
    const killed: Scenario = {
      snapshots: true,
      steps: [
        { kind: "addNodes", count: 3 },
        { kind: "wait", ms: 5_000 },
        { kind: "event", node: "n1", count: 3 },
        { kind: "wait", ms: 250 },
        { kind: "restart", nodes: ["n3"] },
        { kind: "calm" },
      ],
    };
    expectOnlyWithBug("snapshots", killed);
  });

  test("the checkers detect a node that repeats events when it catches up", () => {
    mutate(ReportedEvents.prototype, "has", () => false);
    const restarted: Scenario = {
      snapshots: true,
      steps: [
        { kind: "addNodes", count: 3 },
        { kind: "wait", ms: 5_000 },
        { kind: "event", node: "n1", count: 3 },
        { kind: "wait", ms: 1_000 },
        { kind: "restart", nodes: ["n3"] },
        { kind: "calm" },
      ],
    };
    expectOnlyWithBug("snapshots", restarted);
  });

  test("the checkers detect a restarted node that does not restore its event clock", () => {
    mutate(ReceivedEvents.prototype, "resumeAfter", () => undefined);
    expect(complaints()).toContain("snapshots");
  });

  test("the checkers detect nodes that never reconnect to failed members", () => {
    mutate(SerfMembership.prototype, "latestFailed", () => []);
    const split: Step[] = [
      { kind: "addNodes", count: 4 },
      { kind: "wait", ms: 5_000 },
      { kind: "partition", groups: [["n1..n2"], ["n3..n4"]] },
      { kind: "wait", ms: 120_000 },
      { kind: "calm" },
    ];
    expect(complaints({ steps: split })).toContain("agreement");
  });

  test("the checkers detect failures that are never noticed or announced", () => {
    mutate(Inbox.prototype, "push", (real, _, [from, message]) => {
      if (message.kind !== "dead") real(from, message);
    });
    mutate(Suspicions.prototype, "begin", () => undefined);
    expect(complaints().length).toBeGreaterThan(0);
  });

  test("the checkers detect a reconnect that accepts any node name", () => {
    mutate(PushPull.prototype, "checkName", (_, __, [, , done]) => done(undefined));
    expect(complaints(regression("address-taken-by-another-cluster"))).toContain("separation");
  });

  test("the checkers detect a restarted node that delivers old events as new", () => {
    mutate(ReceivedEvents.prototype, "merge", (real, _, [remote, meeting, slice]) =>
      real(remote, { ...meeting, replay: true }, slice),
    );
    expect(complaints(regression("restart-without-seeds"))).toContain("old-events");
  });

  test("the checkers detect old events at a node that was paused long before", () => {
    mutate(ReceivedEvents.prototype, "merge", (real, _, [remote, meeting, slice]) =>
      real(remote, { ...meeting, replay: true }, slice),
    );
    const late: Step[] = [
      { kind: "event" },
      { kind: "leave", nodes: ["n3"] },
      { kind: "wait", ms: 60_000 },
      { kind: "restart", nodes: ["n3"], seeds: false },
      { kind: "pause", nodes: ["n3"], forMs: 100 },
      { kind: "wait", ms: 20_000 },
      { kind: "join", nodes: ["n3"] },
      { kind: "wait", ms: 1_000 },
    ];
    expectOnlyWithBug("old-events", { replay: false, steps: [...formed, ...late] });
  });

  test("the checkers detect a shutdown that drops an accepted event", () => {
    mutate(Dissemination.prototype, "stop", (_, self) => self.switchTo("none"));
    expect(complaints(regression("event-just-before-a-shutdown"))).toContain("user-events");
  });

  test("the checkers detect a seed that never sends its held events", () => {
    mutate(HeldEvents.prototype, "sendHeld", (_, self) => {
      for (const event of self.held) self.takeCaller(event)?.();
      self.held.clear();
    });
    expectOnlyWithBug("user-events", {
      keepSeeds: true,
      steps: [...restartedSeed, { kind: "event", node: "n1" }, { kind: "calm" }],
    });
  });

  test("the checkers detect members that do not look for their restarted seed", () => {
    mutate(SeedPingLoop.prototype, "handleTurn", () => undefined);
    expectOnlyWithBug("seeds", { keepSeeds: true, steps: [...restartedSeed, { kind: "wait", ms: 5_000 }] });
  });

  test("the checkers detect an event that is sent to the address of a failed member", () => {
    mutate(PacketSender.prototype, "takeBroadcasts", (real, _, [bytesMax]) => real(bytesMax, true));
    const reused: Step[] = [
      { kind: "crash", nodes: ["n3"] },
      { kind: "wait", ms: 10_000 },
      { kind: "takeOver", nodes: ["n3"] },
      { kind: "event" },
      { kind: "wait", ms: 5_000 },
    ];
    expectOnlyWithBug("separation", { steps: [...formed, ...reused] });
  });

  test("the checkers detect a node that does not announce its new address", () => {
    mutate(OwnName.prototype, "move", () => undefined);
    const calm: Step = { kind: "calm", withinMs: 60_000 };
    expectOnlyWithBug("agreement", { steps: [...formed, { kind: "move", nodes: ["n2"] }, calm] });
  });

  test("the checkers detect a member that accepts no call", () => {
    mutate(Channels.prototype, "roomOf", () => 0);
    expectOnlyWithBug("calls", {
      steps: [...formed, { kind: "calm" }, { kind: "call", to: ["n2"] }, { kind: "calm" }],
    });
  });

  test("the checkers detect a call that ran but is reported as not sent", () => {
    mutate(CallLink.prototype, "fail", (real, _, [failure]) => real({ ...failure, code: "CALL_NOT_SENT" }));
    const call: Step = { kind: "call", node: "n1", to: ["n2"], count: 3, handlerMs: 5_000 };
    const crash: Step[] = [
      { kind: "wait", ms: 1_000 },
      { kind: "crash", nodes: ["n2"] },
    ];
    expectOnlyWithBug("calls", { steps: [...formed, call, ...crash, { kind: "calm" }] });
  });

  test("the checkers detect a node that drops answers while it suspects a third member", () => {
    mutate(Queries.prototype, "receiveResponse", (real, self, [response]) => {
      if (self.deps.memberlist().inspect().table.countIn("suspect") === 0) real(response);
    });
    expectOnlyWithBug("query-answers", besidePausedMember({ kind: "query", node: "n1" }));
  });

  test("the checkers detect a node that refuses calls while it suspects a third member", () => {
    mutate(CallClient.prototype, "route", (real, self, [member, call]) => {
      if (self.deps.serf.memberlist.inspect().table.countIn("suspect") === 0) real(member, call);
      else call.done({ code: "CALL_NOT_SENT", reason: "a member is suspected" });
    });
    expectOnlyWithBug("calls", besidePausedMember({ kind: "call", node: "n1", to: ["n2"] }));
  });

  test("the checkers detect calls that leave six seconds late", () => {
    mutate(CallClient.prototype, "route", (real, self, args) => self.deps.timers.after(6_000, () => real(...args)));
    expectOnlyWithBug("calls", besidePausedMember({ kind: "call", node: "n1", to: ["n2"] }));
  });

  test("the checkers detect a timer that outlives its node", () => {
    mutate(Upkeep.prototype, "stop", () => undefined);
    expect(complaints()).toContain("timers");
  });

  test("the checkers detect an unexpected exception in the protocol code", () => {
    mutate(Membership.prototype, "receiveSuspect", () => {
      throw new Error("what nobody expected");
    });
    expect(complaints()).toContain("exceptions");
  });
});

// These run the swarm's scenarios, and so have its time limit.
describe("planted bugs in the swarm's fixed seeds", { timeout: 600_000 }, () => {
  test("the swarm's fixed seeds detect nodes that ignore event gossip and wait for a push/pull", () => {
    mutate(ReceivedEvents.prototype, "receive", () => false);
    expect(firstComplaintOfSwarm("event")?.problem).toMatch(/did not receive the event .* within 5 s/);
  });

  test("the swarm's fixed seeds detect a restored node that drops every event", () => {
    mutate(ReceivedEvents.prototype, "resumeAfter", (real, self, [lamportTime]) => {
      real(lamportTime);
      if (lamportTime > 0) self.cutoff = { ...self.cutoff, restoredTime: Number.POSITIVE_INFINITY };
    });
    expect(firstComplaintOfSwarm("restart", 27)?.checker).toBe("user-events");
  });

  test("the swarm's fixed seeds detect nodes that ignore all queries except name conflict votes", () => {
    mutate(
      ReceivedQueries.prototype,
      "selectsThisNode",
      (real, _, [query]) => query.name === "_serf_conflict" && real(query),
    );
    expect(firstComplaintOfSwarm("query")?.checker).toBe("query-answers");
  });

  test("the swarm's fixed seeds detect a node that discards events from before its first push/pull", () => {
    mutate(GossipDelegate.prototype, "receiveUserMessage", (real, self, [bytes]) => {
      real(bytes);
      self.earlyEvents.length = 0;
    });
    expect(firstComplaintOfSwarm("omitAges", 34)?.checker).toBe("user-events");
  });
});
