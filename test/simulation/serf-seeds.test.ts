/** Nodes find the members behind the addresses they were given, for as long as they run. */

import { describe, expect, test } from "vitest";
import type { Transport } from "../../src/base/host.ts";
import type { JoinResult } from "../../src/memberlist/sync/joiner.ts";
import type { SerfOptions } from "../../src/serf/options.ts";
import { Serf } from "../../src/serf/serf.ts";
import { countOf, SerfCluster, type SimulatedNode, statusOf, told } from "../support/fakes/serf-cluster.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
/** So that minutes do for days. */
const forgetful: Partial<SerfOptions> = { reconnectTimeoutMs: 2 * minuteMs, tombstoneTimeoutMs: 2 * minuteMs };

function keep(node: SimulatedNode, addresses: readonly string[]): void {
  node.serf.joining.keep({ addresses, replay: false, intervalMs: 30_000 });
}

function whole(nodes: readonly SimulatedNode[]): boolean {
  return nodes.every((node) => countOf(node, "alive") === nodes.length);
}

function forgetEachOther(cluster: SerfCluster, here: readonly SimulatedNode[], there: readonly SimulatedNode[]): void {
  cluster.network.partition(
    here.map(({ host }) => host),
    there.map(({ host }) => host),
  );
  const isForgotten = (by: readonly SimulatedNode[], others: readonly SimulatedNode[]) =>
    by.every((node) => others.every(({ name }) => statusOf(node, name) === undefined));
  cluster.expectSoon(() => isForgotten(here, there) && isForgotten(there, here), "they forget each other", hourMs);
  // So that no attempt to reconnect is under way any more.
  cluster.network.run(minuteMs);
  cluster.network.heal();
}

describe("halves of a cluster that forgot each other", () => {
  const layouts = {
    "one seed in each": [1, 4],
    "two seeds in each": [1, 2, 4, 5],
    "seeds in one alone": [4, 5],
  };

  test.each(Object.entries(layouts))(
    "halves of a cluster that forgot each other reunite through their seeds (%s)",
    (_, seeds) => {
      const cluster = new SerfCluster(1);
      const nodes = cluster.startJoined(6, forgetful);
      for (const node of nodes)
        keep(
          node,
          seeds.map((number) => `10.0.0.${number}`),
        );
      forgetEachOther(cluster, nodes.slice(0, 3), nodes.slice(3));
      cluster.expectSoon(() => whole(nodes), "all see all alive", 10 * minuteMs);
    },
  );

  test("halves of a cluster that forgot each other stay apart without seeds", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(4, forgetful);
    forgetEachOther(cluster, nodes.slice(0, 2), nodes.slice(2));
    cluster.network.run(20 * minuteMs);
    for (const node of nodes) expect(countOf(node, "alive")).toBe(2);
  });
});

test.each([1, 2, 3, 4])(
  "halves of a cluster that force-left each other reunite through their seeds (seed %i)",
  (seed) => {
    const cluster = new SerfCluster(seed);
    const nodes = cluster.startJoined(6);
    const halves = [nodes.slice(0, 3), nodes.slice(3)] as const;
    cluster.network.partition(
      halves[0].map(({ host }) => host),
      halves[1].map(({ host }) => host),
    );
    cluster.expectSoon(() => nodes.every((node) => countOf(node, "failed") === 3), "both see the others failed");
    for (const [here, there] of [halves, halves.toReversed()])
      for (const { name } of there!)
        cluster.settle<undefined>((done) => here![0]!.serf.forceLeave(name, false, () => done(undefined)));
    cluster.expectSoon(() => nodes.every((node) => countOf(node, "left") === 3), "both have given the others up");
    cluster.network.run(minuteMs);
    for (const node of nodes) keep(node, ["10.0.0.1", "10.0.0.4"]);
    cluster.network.heal();
    cluster.expectSoon(() => whole(nodes), "all see all alive", 5 * minuteMs);
    cluster.network.run(2 * minuteMs);
    expect(whole(nodes)).toBe(true);
  },
);

test("members find a seed by its DNS name when it returns at a new address with no known members", () => {
  const cluster = new SerfCluster(2);
  const nodes = cluster.startJoined(5, forgetful);
  cluster.network.setName("seed.example", ["10.0.0.1"]);
  for (const node of nodes) keep(node, ["seed.example"]);
  cluster.network.run(minuteMs);
  cluster.network.crash(nodes[0]!.host);
  const left = nodes.slice(1);
  cluster.expectSoon(() => left.every((node) => countOf(node, "alive") === 4), "the seed is missed");
  const back = cluster.start("node-9", forgetful, "10.0.1.1");
  cluster.network.setName("seed.example", ["10.0.1.1"]);
  cluster.expectSoon(() => whole([back, ...left]), "all see all alive", 10 * minuteMs);
});

test("a node that was cut off until all members forgot it rejoins through its seeds", () => {
  const cluster = new SerfCluster(3);
  const nodes = cluster.startJoined(5, forgetful);
  for (const node of nodes) keep(node, ["10.0.0.1", "10.0.0.2"]);
  forgetEachOther(cluster, nodes.slice(0, 4), nodes.slice(4));
  cluster.expectSoon(() => whole(nodes), "all see all alive", 2 * minuteMs);
});

test.each([1, 2, 3])("a node that was cut off for a minute receives the event that it missed (seed %i)", (seed) => {
  const cluster = new SerfCluster(seed);
  const nodes = cluster.startJoined(4);
  const lonely = nodes[3]!;
  lonely.serf.joining.keep({ addresses: ["10.0.0.1"], replay: false, intervalMs: 1_000 });
  cluster.network.partition(
    nodes.slice(0, 3).map(({ host }) => host),
    [lonely.host],
  );
  cluster.expectSoon(() => countOf(lonely, "alive") === 1, "it is alone");
  nodes[0]!.serf.userEvent("missed", new Uint8Array(), false);
  cluster.network.run(minuteMs);
  cluster.network.heal();
  cluster.expectSoon(() => told(lonely).includes("user missed"), "it is told");
});

test("a seed behind an address that it does not advertise is joined every 10 minutes, more often if lost", () => {
  const cluster = new SerfCluster(6);
  const seed = cluster.start("seed");
  const host = cluster.network.createHost({ address: "10.0.0.2", name: "node" });
  const openStream: Transport["openStream"] = (to, timeoutMs, handler) => {
    if (to.address !== "10.9.9.9") return host.transport.openStream(to, timeoutMs, handler);
    return host.transport.openStream({ ...to, address: "10.0.0.1" }, timeoutMs, handler);
  };
  const { clock, logger, metrics, random, resolver, storage, timers } = host;
  const transport = Object.create(host.transport, { openStream: { value: openStream } }) as Transport;
  const around = { clock, logger, metrics, random, resolver, storage, timers, transport };
  const serf = new Serf({ nodeName: "node", ...forgetful }, around, () => undefined);
  const joinedAtMs: number[] = [];
  const join = serf.memberlist.joiner.join.bind(serf.memberlist.joiner);
  serf.memberlist.joiner.join = (addresses, ...more) => {
    if (addresses[0]?.startsWith("10.9.9.9")) joinedAtMs.push(host.clock.monotonicMs());
    join(addresses, ...more);
  };
  serf.start();
  serf.joining.keep({ addresses: ["10.9.9.9"], replay: false, intervalMs: 30_000 });
  cluster.network.run(9 * minuteMs);
  // The join at the start, and the first look.
  expect(joinedAtMs).toHaveLength(2);
  cluster.network.run(11 * minuteMs);
  expect(joinedAtMs).toHaveLength(3);
  cluster.network.crash(seed.host);
  cluster.network.run(2 * minuteMs);
  expect(joinedAtMs.length).toBeGreaterThan(4);
});

describe("DNS lookups of seeds", () => {
  /** How often in half an hour, by all nodes together. */
  function lookUps(size: number, seed: string): number {
    const cluster = new SerfCluster(5);
    const nodes = cluster.startJoined(size);
    cluster.network.setName("seed.example", ["10.0.0.1"]);
    let count = 0;
    for (const { serf, host } of nodes) {
      serf.joining.keep({ addresses: ["seed.example"], replay: false, intervalMs: 30_000 });
      const { resolve } = host.resolver;
      host.resolver.resolve = (name, done) => {
        count += 1;
        resolve(name, done);
      };
    }
    cluster.network.run(1_000);
    cluster.network.setName("seed.example", [seed]);
    if (seed !== "10.0.0.1") cluster.network.crash(nodes[0]!.host);
    cluster.network.run(hourMs / 2);
    return count;
  }

  test("a node resolves a seed's name once at first, and then every ten minutes while the seed is a member", () => {
    expect(lookUps(3, "10.0.0.1")).toBeLessThanOrEqual(3 + 9);
  });

  test("a cluster of 12 resolves a missing seed's name about five times a second in total", () => {
    const perSecond = lookUps(12, "10.9.9.9") / (hourMs / 2_000);
    expect(perSecond).toBeGreaterThan(4);
    expect(perSecond).toBeLessThan(6);
  });
});

describe("a node that reached only itself", () => {
  test.each(["10.0.0.1", "seeds.example", "srv:_serf._tcp.example"])(
    "a node that reached only itself at %s keeps retrying its join until another node starts",
    (address) => {
      const cluster = new SerfCluster(4);
      const node = cluster.start("a");
      cluster.network.setName("seeds.example", ["10.0.0.1"]);
      cluster.network.setService("_serf._tcp.example", [{ address: "10.0.0.1", port: 7946 }]);
      const result = cluster.settle<JoinResult>((done) => node.serf.join([address, "10.0.0.2"], false, done));
      expect(result).toMatchObject({ joined: 0, reachedSelf: true, failures: [{ address: "10.0.0.2" }] });
      cluster.network.run(10 * minuteMs);
      const other = cluster.start("b");
      cluster.expectSoon(() => whole([node, other]), "they find each other", 2 * minuteMs);
    },
  );
});

describe("seeds from a command", () => {
  /** Each node's command prints the addresses of `listed(index)`. */
  function startWithCommand(count: number, listed: (index: number) => readonly number[]) {
    const cluster = new SerfCluster(1);
    const nodes = Array.from({ length: count }, (_, index) => cluster.start(`n${index}`));
    const runs = { count: 0 };
    for (const [index, node] of nodes.entries()) {
      node.host.resolver.resolveCommand = (seed, ageMsMax, done) => {
        if (seed !== "exec=list") return false;
        if (ageMsMax === 0) runs.count += 1;
        node.host.timers.after(500, () => done({ endpoints: listed(index).map((at) => nodes[at]!.serf.localMember) }));
        return true;
      };
      keep(node, ["exec=list"]);
    }
    return { cluster, nodes, runs };
  }

  test("two clusters that formed from a lagging list become one within two minutes after it is complete", () => {
    let isComplete = false;
    const { cluster, nodes } = startWithCommand(4, (index) => (isComplete ? [0, 1] : [index % 2]));
    cluster.network.run(2 * minuteMs);
    expect(nodes.map((node) => countOf(node, "alive"))).toEqual([2, 2, 2, 2]);
    isComplete = true;
    cluster.expectSoon(() => whole(nodes), "one cluster", 2 * minuteMs);
  });

  test("a whole cluster of 30 runs the command fewer than ten times a minute", () => {
    const { cluster, runs } = startWithCommand(30, () => [0, 1, 2]);
    cluster.network.run(2 * minuteMs);
    runs.count = 0;
    cluster.network.run(10 * minuteMs);
    expect(runs.count).toBeLessThan(100);
  });
});
