import { describe, expect, test } from "vitest";
import type { SerfOptions } from "../../src/serf/options.ts";
import { SerfCluster, type SimulatedNode } from "../support/fakes/serf-cluster.ts";

const payload = new Uint8Array(50);
const eager = { memberlist: { dissemination: "eager" } } as const satisfies Partial<SerfOptions>;

/** Has a node send so many events, and returns with how each went: undefined where it was accepted. */
function sendMany(node: SimulatedNode, count: number): (string | undefined)[] {
  const outcomes: (string | undefined)[] = [];
  for (let index = 0; index < count; index++)
    node.serf.userEvent(`${node.name} ${index}`, payload, false, (error) => void outcomes.push(error?.code));
  return outcomes;
}

/** The numbers of the events of `sender`, as they were told. */
function toldOf(node: SimulatedNode, sender: SimulatedNode): number[] {
  return node.events.flatMap((event) => {
    const [from, number] = event.kind === "user" ? event.name.split(" ") : [];
    return from === sender.name ? [Number(number)] : [];
  });
}

const range = (to: number) => Array.from({ length: to }, (_, index) => index);

describe("bursts of user events", () => {
  test.each([
    { nodes: 5, loss: 0, senders: 1, each: 3_000 },
    { nodes: 5, loss: 0.05, senders: 1, each: 3_000 },
    { nodes: 5, loss: 0.25, senders: 1, each: 1_000 },
    { nodes: 5, loss: 0.05, senders: 3, each: 600 },
    { nodes: 20, loss: 0.05, senders: 3, each: 200 },
    { nodes: 66, loss: 0.05, senders: 1, each: 100 },
  ])("all nodes get every event once when $senders of $nodes nodes send $each events each (loss: $loss)", (given) => {
    const cluster = new SerfCluster(11);
    const nodes = cluster.startJoined(given.nodes, eager);
    cluster.network.run(10_000);
    cluster.network.setLoss(given.loss);
    const senders = nodes.slice(0, given.senders);
    const outcomes = senders.map((sender) => sendMany(sender, given.each));
    cluster.network.run(8_000);
    for (const node of nodes)
      for (const sender of senders) expect(toldOf(node, sender).toSorted((a, b) => a - b)).toEqual(range(given.each));
    for (const accepted of outcomes) expect(accepted).toEqual(range(given.each).map(() => undefined));
  });

  test("a burst of events from one of five nodes is delivered in order despite packet loss", () => {
    for (const seed of [1, 2, 3, 4]) {
      const cluster = new SerfCluster(seed);
      const nodes = cluster.startJoined(5, eager);
      cluster.network.run(10_000);
      cluster.network.setLoss(0.05);
      sendMany(nodes[0]!, 600);
      cluster.network.run(15_000);
      for (const node of nodes) expect(toldOf(node, nodes[0]!)).toEqual(range(600));
    }
  });

  test("a burst of events reaches nodes with HashiCorp Serf's small event buffer despite packet loss", () => {
    const cluster = new SerfCluster(6);
    // Without coordinates a node looks like a HashiCorp agent. It refuses events of more than 512 Lamport times ago, as that does.
    const hashicorp = {
      disableCoordinates: true,
      eventBufferLength: 512,
      memberlist: { dissemination: "timer" },
    } as const;
    const nodes = [cluster.start("a", eager), cluster.start("b", eager)];
    nodes.push(cluster.start("hashicorp-1", hashicorp), cluster.start("hashicorp-2", hashicorp));
    for (const node of nodes.slice(1)) cluster.join(node, nodes[0]!);
    cluster.network.run(10_000);
    cluster.network.setLoss(0.05);
    for (const sender of nodes.slice(0, 2)) sendMany(sender, 2_000);
    cluster.network.run(10_000);
    for (const node of nodes)
      for (const sender of nodes.slice(0, 2))
        expect(toldOf(node, sender).toSorted((x, y) => x - y)).toEqual(range(2_000));
  });

  test("a member that receives no packets for 3 s of a burst still gets every event", () => {
    const cluster = new SerfCluster(3);
    const nodes = cluster.startJoined(4, { ...eager, eventBufferLength: 2_048 });
    const [a, , , deaf] = nodes;
    cluster.network.run(10_000);
    const outcomes = sendMany(a!, 3_000);
    cluster.network.run(100);
    cluster.network.setLink(undefined, [deaf!.host], { loss: 1 });
    cluster.network.run(3_000);
    cluster.network.setLink(undefined, [deaf!.host], { loss: 0 });
    cluster.expectSoon(() => outcomes.length === 3_000, "all are accepted", 20_000);
    cluster.network.run(5_000);
    for (const node of nodes) expect(toldOf(node, a!).toSorted((x, y) => x - y)).toEqual(range(3_000));
  });

  test("with timer dissemination, a burst of events waits for the broadcast queue and loses no event", () => {
    const cluster = new SerfCluster(5);
    const timer = { memberlist: { dissemination: "timer" } } as const;
    const [a, ...others] = cluster.startJoined(3, timer);
    const outcomes = sendMany(a!, 2_000);
    cluster.network.run(3_000);
    const accepted = outcomes.length;
    expect(accepted).toBeLessThan(1_500);
    cluster.expectSoon(() => outcomes.length === 2_000, "all are accepted", 120_000);
    cluster.network.run(10_000);
    for (const other of others) expect(toldOf(other, a!).toSorted((x, y) => x - y)).toEqual(range(2_000));
  });

  test("events that still wait to be sent fail with NOT_RUNNING when their node leaves", () => {
    const cluster = new SerfCluster(1);
    const [a] = cluster.startJoined(2, eager);
    const outcomes = sendMany(a!, 500);
    const accepted = outcomes.length;
    a!.serf.leave(() => undefined);
    expect(outcomes).toHaveLength(500);
    expect(outcomes.slice(accepted)).toEqual(range(500 - accepted).map(() => "NOT_RUNNING"));
  });
});

describe("missed events", () => {
  test("a node pulls the 1,200 events that it missed in a partition, and delivers them once and in order", () => {
    const cluster = new SerfCluster(2);
    const nodes = cluster.startJoined(4, eager);
    const [a, , , d] = nodes;
    cluster.network.run(10_000);
    const others = nodes.slice(0, 3).map(({ host }) => host);
    cluster.network.partition([d!.host], others);
    sendMany(a!, 1_200);
    cluster.network.run(1_500);
    expect(toldOf(d!, a!)).toEqual([]);
    cluster.network.heal();
    a!.serf.userEvent(`${a!.name} 1200`, payload, false);
    cluster.expectSoon(() => toldOf(d!, a!).length === 1_201, "all are told", 5_000);
    expect(toldOf(d!, a!)).toEqual(range(1_201));
  });

  test("events cross a partition through the only member that reaches both sides", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(7, eager);
    cluster.network.run(10_000);
    const hosts = nodes.map(({ host }) => host);
    cluster.network.partition(hosts.slice(1, 4), hosts.slice(4));
    const [, b] = nodes;
    for (let sent = 0; sent < 200; sent++) {
      b!.serf.userEvent(`${b!.name} ${sent}`, payload, false);
      cluster.network.run(20);
    }
    cluster.network.run(10_000);
    for (const node of nodes) expect(toldOf(node, b!).toSorted((x, y) => x - y)).toEqual(range(200));
  });

  test("a node stops pulling for Lamport times that have no event", () => {
    const cluster = new SerfCluster(2);
    const [a, b] = cluster.startJoined(2, eager);
    const jump = (lamportTime: number) =>
      void a!.serf.inspect().events.receive({ kind: "user-event", lamportTime, name: "x", payload, coalesce: false });
    a!.serf.userEvent("first", payload, false);
    cluster.network.run(1_000);
    // As if a node had come back with a clock that is ahead.
    jump(50);
    a!.serf.userEvent("second", payload, false);
    cluster.network.run(10_000);
    const pulls = b!.host.metrics.counters.get("serf.events.pulls") ?? 0;
    expect(pulls).toBeGreaterThan(0);
    expect(pulls).toBeLessThanOrEqual(5);
    cluster.network.run(60_000);
    expect(b!.host.metrics.counters.get("serf.events.pulls")).toBe(pulls);
    a!.serf.userEvent("third", payload, false);
    cluster.network.run(10);
    expect(b!.events.at(-1)).toMatchObject({ name: "third" });
  });
});
