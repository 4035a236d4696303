/** When news leaves: the eager policy beside the timer's, in virtual time. Short forms of bench/experiments/dissemination.ts. */

import { describe, expect, test } from "vitest";
import { measure } from "../../bench/experiments/dissemination-run.ts";
import { utf8Encode } from "../../src/base/bytes.ts";
import { countOf, SerfCluster, statusOf, told } from "../support/fakes/serf-cluster.ts";

const noPayload = new Uint8Array(0);

test("eager dissemination reaches 100 nodes within milliseconds, for about one extra copy per node", () => {
  const [none, some, much, timer] = measure({
    nodes: 100,
    runs: [
      { policy: "eager", loss: 0, events: 10 },
      { policy: "eager", loss: 0.05, events: 20 },
      { policy: "eager", loss: 0.25, events: 10 },
      { policy: "timer", loss: 0, events: 4 },
    ],
  });
  expect(none!.p99Ms).toBeLessThan(1);
  expect([some!.medianMs < 2, some!.nodeP99Ms < 5]).toEqual([true, true]);
  expect(much!.medianMs).toBeLessThan(20);
  expect(timer!.medianMs).toBeGreaterThan(300);
  expect(timer!.transmissions).toBeLessThan(12.2);
  // The origin's own copy comes on top.
  for (const { transmissions } of [none!, some!]) expect(transmissions).toBeLessThan(13.2);
});

test("an event reaches all nodes within 60 ms while many member updates are still being gossiped", () => {
  const runs = [{ policy: "eager", loss: 0.05, events: 2 }] as const;
  const [result] = measure({ nodes: 128, announcements: 80, runs });
  expect(result!.lastMs.at(-1)).toBeLessThan(60);
});

test("eager dissemination stays fast with encryption, with timer nodes, and with incomplete member lists", () => {
  const runs = [{ policy: "eager", loss: 0, events: 10 }] as const;
  expect(measure({ nodes: 50, encrypted: true, runs })[0]!.p99Ms).toBeLessThan(4);
  // Where it begins at a node that waits for its timer, the others are quick once they know.
  expect(measure({ nodes: 50, timerShare: 0.5, runs })[0]!.nodeMedianMs).toBeLessThan(150);
  expect(measure({ nodes: 50, unknownShare: 0.05, runs })[0]!.p99Ms).toBeLessThan(60);
});

test("an event reaches clusters of 2 and 5 nodes within 1 ms, or within 12 ms under packet loss", () => {
  for (const nodes of [2, 5]) {
    const [none, some] = measure({
      nodes,
      runs: [
        { policy: "eager", loss: 0, events: 50 },
        // So many that the hundredth is no matter of luck: of two copies lost, the third comes after some 10 ms.
        { policy: "eager", loss: 0.05, events: 1_000 },
      ],
    });
    expect(none!.p99Ms).toBeLessThan(1);
    expect(some!.nodeP99Ms).toBeLessThan(12);
  }
});

describe("eager dissemination", () => {
  const quick = { broadcastTimeoutMs: 1_000, coalescePeriodMs: 0 };

  test("eager nodes spread a join and a tag change within 5 ms, and a leave within 1.5 s", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(20, quick);
    // Since it was a crowd that joined.
    cluster.network.run(10_000);
    const newcomer = cluster.start("newcomer", quick);
    cluster.join(newcomer, nodes[7]!);
    cluster.expectSoon(() => nodes.every((node) => statusOf(node, "newcomer") === "alive"), "it is known", 5);
    newcomer.serf.setTags({ role: "new" }, () => undefined);
    const tagged = () => nodes.every(({ serf }) => serf.member("newcomer")!.tags["role"] === "new");
    cluster.expectSoon(tagged, "its tags are known", 5);
    newcomer.serf.leave(() => undefined);
    cluster.expectSoon(() => nodes.every((node) => statusOf(node, "newcomer") === "left"), "its leave is known", 1_500);
  });

  test("eager nodes all learn of a failure within 10 ms of each other", () => {
    const cluster = new SerfCluster(1);
    const [victim, ...others] = cluster.startJoined(20, quick);
    cluster.network.crash(victim!.host);
    cluster.expectSoon(() => others.some((node) => countOf(node, "failed") === 1), "one finds out");
    cluster.expectSoon(() => others.every((node) => countOf(node, "failed") === 1), "all know", 10);
  });

  test("eager nodes answer a query within 10 ms, and the query ends with the last answer", () => {
    const cluster = new SerfCluster(1);
    const [asker, ...others] = cluster.startJoined(20, quick);
    cluster.network.run(5_000);
    for (const { events } of others) {
      const push = events.push.bind(events);
      events.push = (...more) => {
        for (const event of more) if (event.kind === "query") event.respond(utf8Encode("here"));
        return push(...more);
      };
    }
    const ends: string[] = [];
    const answers: string[] = [];
    asker!.serf.query(
      "where",
      noPayload,
      { requestAck: true, filterNodes: others.map(({ name }) => name) },
      {
        responded: (from) => void answers.push(from),
        ended: (reason) => void ends.push(reason),
      },
    );
    cluster.expectSoon(() => ends.length === 1, "the query ends", 10);
    expect([ends, answers.length]).toEqual([["complete"], 19]);
  });

  test("an eager node batches the events of one event loop turn into one packet per receiver", () => {
    const cluster = new SerfCluster(1);
    const [a, ...others] = cluster.startJoined(5, quick);
    cluster.network.run(20_000);
    const before = cluster.network.traffic.packets;
    for (let index = 0; index < 10; index++) a!.serf.userEvent(`e${index}`, noPayload, false);
    cluster.network.run(3);
    for (const other of others) expect(told(other).filter((line) => line.startsWith("user"))).toHaveLength(10);
    expect(cluster.network.traffic.packets - before).toBeLessThan(20);
  });

  test("an eager node respects its packet rate limit without losing events", () => {
    const cluster = new SerfCluster(1);
    const memberlist = {
      eagerPacketsPerSecond: 100,
      eagerPushesPerSecond: 10,
      probeIntervalMs: 0,
      pushPullIntervalMs: 0,
    };
    const [a, ...others] = cluster.startJoined(5, { ...quick, memberlist });
    cluster.network.run(20_000);
    const before = cluster.network.traffic.packets;
    for (let index = 0; index < 500; index++) {
      a!.serf.userEvent(`e${index}`, noPayload, false);
      cluster.network.run(2);
    }
    const perNode = (cluster.network.traffic.packets - before) / 5;
    // A second's allowance, the bursts at its beginning, and the gossiper's packets.
    expect(perNode).toBeLessThan(100 / 5 + 10 / 5 + 2 * 10 + 15 + 10);
    // They wait until so few packets can take them.
    cluster.network.run(8_000);
    for (const other of others) expect(told(other).filter((line) => line.startsWith("user"))).toHaveLength(500);
  });

  test("a running node can switch from eager to timer dissemination and back", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2, quick);
    cluster.network.run(5_000);
    const delayOf = (name: string) => {
      const startMs = cluster.network.nowMs;
      a!.serf.userEvent(name, noPayload, false);
      cluster.expectSoon(() => told(b!).includes(`user ${name}`), "it arrives");
      return cluster.network.nowMs - startMs;
    };
    expect(delayOf("one")).toBeLessThan(2);
    a!.serf.memberlist.disseminate("timer");
    const delays = ["two", "three", "four"].map(delayOf);
    expect(Math.max(...delays)).toBeGreaterThan(20);
    a!.serf.memberlist.disseminate("eager");
    expect(delayOf("five")).toBeLessThan(2);
  });
});
