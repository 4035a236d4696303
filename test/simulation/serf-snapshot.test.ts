import { describe, expect, test } from "vitest";
import { utf8Decode } from "../../src/base/bytes.ts";
import type { SerfOptions } from "../../src/serf/options.ts";
import { countOf, SerfCluster, type SimulatedNode, statusOf, told } from "../support/fakes/serf-cluster.ts";

const snapshotPath = "/snapshot";
const noPayload = new Uint8Array(0);

function crash(cluster: SerfCluster, node: SimulatedNode): void {
  cluster.network.crash(node.host);
}

/** A new process on the machine of one that is gone. */
function restart(cluster: SerfCluster, node: SimulatedNode, options: Partial<SerfOptions> = {}): SimulatedNode {
  return cluster.start(node.name, { snapshotPath, ...options }, node.host.address);
}

function leave(cluster: SerfCluster, node: SimulatedNode): void {
  cluster.settle((done) => node.serf.leave(() => done(undefined)));
  node.serf.shutdown();
  cluster.network.run(10);
  crash(cluster, node);
}

function hasLogged(node: SimulatedNode, text: string): boolean {
  return node.host.logger.lines.some(({ message }) => message.includes(text));
}

describe("snapshots", () => {
  test("a node rejoins its cluster from its snapshot after a crash, without a join address", () => {
    const cluster = new SerfCluster(1);
    const [a, b, c] = cluster.startJoined(3, { snapshotPath });
    cluster.network.run(1_000);
    crash(cluster, c!);
    cluster.network.run(60_000);
    expect(statusOf(a!, "node-3")).toBe("failed");
    const again = restart(cluster, c!);
    cluster.expectSoon(() => [a!, b!, again].every((node) => countOf(node, "alive") === 3), "all see all");
    expect(hasLogged(again, "serf: Re-joined to previously known node: node-")).toBe(true);
    const timeOf = ({ serf }: SimulatedNode) => serf.stats()["member_time"];
    cluster.expectSoon(() => timeOf(again) === timeOf(a!), "one Lamport time");
  });

  test("a node logs its rejoin once, even if a slow member also answers a second attempt", () => {
    const cluster = new SerfCluster(1);
    const [, b] = cluster.startJoined(2, { snapshotPath });
    cluster.network.run(1_000);
    crash(cluster, b!);
    cluster.network.run(60_000);
    cluster.network.setConditions({ latency: 600 });
    const { lines } = restart(cluster, b!).host.logger;
    cluster.network.run(10_000);
    const count = (text: string) => lines.filter(({ message }) => message.includes(text)).length;
    expect(count("Attempting re-join")).toBeGreaterThan(1);
    expect(count("Re-joined")).toBe(1);
  });

  test("a node tries the members in its snapshot in random order until one answers", () => {
    const first = new Set<string>();
    for (let seed = 1; seed <= 12; seed++) {
      const cluster = new SerfCluster(seed);
      const [a, b, c] = cluster.startJoined(3, { snapshotPath });
      cluster.network.run(1_000);
      crash(cluster, c!);
      crash(cluster, b!);
      const again = restart(cluster, c!);
      cluster.expectSoon(() => statusOf(again, "node-1") === "alive", "it finds the one that is up");
      expect(statusOf(a!, "node-3")).toBe("alive");
      const attempts = again.host.logger.lines.filter(({ message }) => message.includes("Attempting re-join"));
      first.add(attempts[0]!.message);
    }
    expect(first.size).toBe(2);
  });

  test.each([8, 20])("a node rejoins from its snapshot within 3 s although %i former members are silent", (silent) => {
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = new SerfCluster(seed);
      const [node, living, ...others] = cluster.startJoined(silent + 2, { snapshotPath });
      cluster.network.run(1_000);
      crash(cluster, node!);
      cluster.expectSoon(() => statusOf(living!, node!.name) === "failed", "it fails");
      for (const { host } of others) host.losePower();
      cluster.network.partition(
        others.map(({ host }) => host),
        [node!.host],
      );
      const again = restart(cluster, node!);
      cluster.expectSoon(() => again.serf.joining.isSettled && again.serf.joining.hasJoined, "it is back", 3_000);
    }
  });

  test.each([2, 3])("%i nodes rejoin from their snapshots after swapping their addresses", (count) => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(count, { snapshotPath });
    cluster.network.run(1_000);
    const files = nodes.map(({ host }) => host.disk.read(snapshotPath)!.slice());
    for (const node of nodes) crash(cluster, node);
    const again = nodes.map(({ name }, index) => {
      const { host } = nodes[(index + 1) % count]!;
      host.disk.write(snapshotPath, files[index]!);
      return cluster.start(name, { snapshotPath }, host.address);
    });
    cluster.expectSoon(() => again.every((node) => countOf(node, "alive") === count), "all see all", 3_000);
  });

  test.each([
    ["joins them with a key", { keys: [new Uint8Array(16)] }, 2],
    ["joins them with a label", { label: "prod" }, 2],
    ["stays apart from them without a key or a label", {}, 1],
  ])("a restarted node meets new names at the addresses in its snapshot, and %s", (_, memberlist, alive) => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(2, { snapshotPath, memberlist });
    cluster.network.run(1_000);
    for (const node of nodes) crash(cluster, node);
    const again = nodes.map((node) => restart(cluster, { ...node, name: `new-${node.name}` }, { memberlist }));
    cluster.network.run(120_000);
    expect(again.map((node) => countOf(node, "alive"))).toEqual([alive, alive]);
    const late = again[0]!.host.logger.lines.filter(({ atMs }) => atMs > cluster.network.nowMs - 60_000);
    expect(late.some(({ message }) => message.includes("Attempting re-join"))).toBe(alive === 1);
  });

  test("a node with a snapshot starts alone after a graceful leave by default", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2, { snapshotPath });
    leave(cluster, b!);
    const alone = restart(cluster, b!);
    cluster.network.run(120_000);
    expect(countOf(alone, "alive")).toBe(1);
    expect(statusOf(a!, "node-2")).toBe("left");
  });

  test("with rejoinAfterLeave, a node rejoins from its snapshot after a graceful leave", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2, { snapshotPath });
    leave(cluster, b!);
    restart(cluster, b!, { rejoinAfterLeave: true });
    cluster.expectSoon(() => statusOf(a!, "node-2") === "alive", "it is back");
  });

  test("a node restores its event clock from its snapshot, and does not deliver old events again", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2, { snapshotPath });
    a!.serf.userEvent("seen", noPayload, false);
    cluster.expectSoon(() => told(b!).includes("user seen"), "the event arrives");
    cluster.network.run(1_000);
    crash(cluster, b!);
    const again = restart(cluster, b!, { replayOnRejoin: true });
    cluster.expectSoon(() => statusOf(again, "node-1") === "alive", "it is back");
    cluster.network.run(60_000);
    expect(told(again)).not.toContain("user seen");
    expect(again.serf.stats()["event_time"]).toBe("2");
    again.serf.userEvent("new", noPayload, false);
    cluster.expectSoon(() => told(a!).includes("user new"), "its events are news to the others");
  });

  test.each([true, false])(
    "a node with a snapshot delivers the events of a long absence only with replayOnRejoin (%s)",
    (replayOnRejoin) => {
      const cluster = new SerfCluster(1);
      const [a, b] = cluster.startJoined(2, { snapshotPath });
      cluster.network.run(1_000);
      crash(cluster, b!);
      a!.serf.userEvent("missed", noPayload, false);
      cluster.network.run(11 * 60_000);
      const again = restart(cluster, b!, { replayOnRejoin });
      cluster.expectSoon(() => statusOf(again, "node-1") === "alive", "it is back");
      cluster.network.run(120_000);
      expect(told(again).includes("user missed")).toBe(replayOnRejoin);
      a!.serf.userEvent("later", noPayload, false);
      cluster.expectSoon(() => told(again).includes("user later"), "it is told what comes now");
    },
  );

  test.each([
    ["has a member with a former one's name", "node-1", false],
    ["follows a ping from a former member", "other", true],
  ])(
    "a node that was alone for an hour delivers no old event when its join of another cluster %s",
    (_, name, isPinged) => {
      const cluster = new SerfCluster(1);
      const [a, b] = cluster.startJoined(2, { snapshotPath });
      cluster.network.run(1_000);
      for (const node of [a!, b!]) crash(cluster, node);
      const again = restart(cluster, b!);
      cluster.network.run(1_000);
      if (isPinged) again.serf.joining.handlePing({ name: "node-1", address: a!.host.address, port: 7946 }, true);
      const stranger = cluster.start(name, {}, "10.0.0.99");
      cluster.network.run(60_000);
      stranger.serf.userEvent("deploy", noPayload, false);
      cluster.network.run(3_600_000);
      cluster.settle((done) => again.serf.join([stranger.host.address], false, done));
      stranger.serf.userEvent("later", noPayload, false);
      cluster.network.run(120_000);
      expect(told(again).filter((line) => line.startsWith("user"))).toEqual(["user later"]);
    },
  );

  test.each([
    ["lists a failed member with its name", "node-2", 13_000],
    ["has a former member's name, soon after the start", "node-1", 4_000],
  ])("a restarted node delivers no old event when it joins another cluster that %s", (_, name, aloneMs) => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2, { snapshotPath });
    const [stranger, namesake] = [cluster.start("other", {}, "10.0.0.98"), cluster.start(name, {}, "10.0.0.99")];
    cluster.settle((done) => namesake.serf.join([stranger.host.address], false, done));
    cluster.network.run(1_000);
    for (const node of [a!, b!, namesake]) crash(cluster, node);
    cluster.network.run(120_000);
    const again = restart(cluster, b!);
    cluster.network.run(2_000);
    stranger.serf.userEvent("deploy", noPayload, false);
    cluster.network.run(aloneMs - 2_000);
    cluster.settle((done) => again.serf.join([stranger.host.address], false, done));
    cluster.network.run(1_000);
    stranger.serf.userEvent("later", noPayload, false);
    cluster.network.run(120_000);
    expect(told(again).filter((line) => line.startsWith("user"))).toEqual(["user later"]);
  });

  test("a snapshot keeps failed members, so a partition heals even after all nodes have restarted", () => {
    const cluster = new SerfCluster(1);
    const [a, b, c] = cluster.startJoined(3, { snapshotPath });
    cluster.network.partition([a!.host, b!.host], [c!.host]);
    cluster.expectSoon(() => countOf(a!, "failed") === 1 && countOf(c!, "failed") === 2, "the split is seen", 120_000);
    cluster.network.run(1_000);
    for (const node of [a!, b!, c!]) crash(cluster, node);
    const again = [a!, b!, c!].map((node) => restart(cluster, node));
    cluster.network.run(60_000);
    expect(again.map((node) => countOf(node, "alive"))).toEqual([2, 2, 1]);
    cluster.network.heal();
    cluster.expectSoon(() => again.every((node) => countOf(node, "alive") === 3), "the split heals", 120_000);
  });

  test("a node keeps trying the members in its snapshot if none was up when it started", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2, { snapshotPath });
    cluster.network.run(1_000);
    crash(cluster, a!);
    crash(cluster, b!);
    const second = restart(cluster, b!);
    cluster.network.run(60_000);
    expect(hasLogged(second, "serf: Failed to re-join any previously known node")).toBe(true);
    // Without a snapshot it knows nobody, so it is the other that finds it.
    const first = restart(cluster, a!, { snapshotPath: "" });
    cluster.expectSoon(() => [first, second].every((node) => countOf(node, "alive") === 2), "they meet", 60_000);
  });

  test("a node stops trying the members in its snapshot after the reconnect timeout", () => {
    const cluster = new SerfCluster(1);
    const [a, b, c] = cluster.startJoined(3, { snapshotPath });
    cluster.network.run(1_000);
    crash(cluster, b!);
    crash(cluster, c!);
    cluster.network.run(60_000);
    crash(cluster, a!);
    const again = restart(cluster, a!, { reconnectTimeoutMs: 300_000 });
    cluster.network.run(400_000);
    expect(utf8Decode(again.host.disk.read(snapshotPath)!)).toMatch(/not-alive: node-[23]\nnot-alive: node-[23]\n/);
    const attempts = () =>
      again.host.logger.lines.filter(({ message }) => message.includes("Attempting re-join")).length;
    const before = attempts();
    cluster.network.run(300_000);
    expect(attempts()).toBe(before);
  });

  test("a restarted node stops trying a member in its snapshot once it learns that the member has left", () => {
    const cluster = new SerfCluster(1);
    const [, b, c] = cluster.startJoined(3, { snapshotPath });
    cluster.network.run(1_000);
    crash(cluster, b!);
    leave(cluster, c!);
    const again = restart(cluster, b!);
    cluster.expectSoon(() => statusOf(again, "node-1") === "alive", "it is back");
    cluster.network.run(60_000);
    const later = again.host.logger.lines.filter(
      ({ atMs, message }) => message.includes("Attempting re-join") && atMs > cluster.network.nowMs - 55_000,
    );
    expect(later).toEqual([]);
    expect(utf8Decode(again.host.disk.read(snapshotPath)!)).toContain("not-alive: node-3\n");
  });
});
