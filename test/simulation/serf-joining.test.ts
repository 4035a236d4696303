/** A node from its start to its first push/pull, and from its last event to its shutdown. */

import { expect, test } from "vitest";
import type { KeyReport } from "../../src/base/cluster/key-report.ts";
import type { MemberTable } from "../../src/memberlist/members/member-table.ts";
import type { JoinResult } from "../../src/memberlist/sync/joiner.ts";
import type { SeedPlan } from "../../src/serf/join/retry-loop.ts";
import { countOf, omitAges, SerfCluster, type SimulatedNode, statusOf, told } from "../support/fakes/serf-cluster.ts";

const empty = new Uint8Array();
const nothing = () => undefined;
const nobody = "10.0.9.9";

function keep({ serf }: SimulatedNode, addresses: readonly string[], more: Partial<SeedPlan> = {}): void {
  serf.joining.keep({ addresses, replay: false, intervalMs: 30_000, ...more });
}

/** Resolves to "sent" or the code of the error. */
function send(cluster: SerfCluster, { serf }: SimulatedNode, name: string): string {
  return cluster.settle((done) => serf.userEvent(name, empty, false, (error) => done(error?.code ?? "sent")));
}

/** Returns the members that acknowledge a ping, and the reason of its end. */
function ping(cluster: SerfCluster, { serf }: SimulatedNode): string[] {
  const acks: string[] = [];
  const acked = (from: string) => void acks.push(from);
  const end = cluster.settle<string>((ended) =>
    serf.query("_serf_ping", empty, { requestAck: true }, { acked, ended }),
  );
  return [...acks.sort(), end];
}

function restart(cluster: SerfCluster, { name, host, serf }: SimulatedNode): SimulatedNode {
  cluster.network.crash(host);
  return cluster.start(name, { snapshotPath: serf.options.snapshotPath }, host.address);
}

/** A machine that runs and refuses connections. */
function closedPort(cluster: SerfCluster, address: string): string {
  cluster.network.crash(cluster.network.createHost({ address }));
  return address;
}

/** As HashiCorp Serf 0.6 does: it announces no later protocol, and closes a stream that begins with a ping. */
function speakProtocol2({ serf: { memberlist } }: SimulatedNode): void {
  const { table } = memberlist.inspect();
  const self = memberlist.localMember;
  (table as MemberTable).setDescriptor(table.find(self.name), {
    ...self,
    versions: { ...self.versions, protocolMax: 2 },
  });
  const accept = memberlist.acceptStream.bind(memberlist);
  memberlist.acceptStream = (stream) => Object.assign(accept(stream), { answerPing: () => stream.end() });
}

const userEvents = (node: SimulatedNode) => told(node).filter((line) => line.startsWith("user "));
const stateOf = ({ serf }: SimulatedNode) => serf.joining.status.state;

test.each([500, 1_000, 2_500, 4_000])(
  "a node joins within 2 s of the start of a seed that starts %i ms late",
  (lateMs) => {
    const cluster = new SerfCluster(1);
    const node = cluster.start("node");
    const states = new Set([stateOf(node)]);
    node.serf.joining.watch(() => states.add(stateOf(node)));
    keep(node, [closedPort(cluster, "10.0.1.1")]);
    cluster.network.run(lateMs);
    expect(node.serf.joining.status.lastFailure).toMatch(/^10\.0\.1\.1: .*refused/);
    cluster.start("seed", {}, "10.0.1.1");
    cluster.network.run(2_000);
    expect([...states]).toEqual(["standalone", "joining", "searching", "joined"]);
  },
);

test("each powered-off seed delays the attempt on the next seed by about half a second", () => {
  const cluster = new SerfCluster(1);
  const [seed, node] = [cluster.start("seed"), cluster.start("node")];
  keep(node, [nobody, "10.0.9.8", seed.host.address]);
  expect(send(cluster, node, "hello")).toBe("sent");
  expect(cluster.network.nowMs).toBeLessThan(2_100);
});

test("join retries back off up to the interval, and a node gives up only after retriesMax full intervals", () => {
  const cluster = new SerfCluster(1);
  const node = cluster.start("node");
  const waits: number[] = [];
  const addresses = [closedPort(cluster, "10.0.1.1")];
  const failed = (_: JoinResult, waitMs: number) => void waits.push(waitMs);
  cluster.settle((gaveUp) => {
    keep(node, addresses, { retriesMax: 4, listener: { began: nothing, answered: nothing, failed, gaveUp } });
  }, 121_000);
  expect(cluster.network.nowMs).toBeGreaterThanOrEqual(120_000);
  expect(Math.max(...waits)).toBe(30_000);
});

test("new seed settings are tried at once if they add an address, or change while no seed has answered", () => {
  const cluster = new SerfCluster(1);
  const [seed, node] = [cluster.start("seed").host.address, cluster.start("node")];
  const isTried = (addresses: string[], intervalMs = 30_000) => {
    let hasBegun = false;
    const began = () => {
      hasBegun = true;
    };
    keep(node, addresses, { intervalMs, listener: { began, answered: nothing, failed: nothing, gaveUp: nothing } });
    cluster.network.run(10);
    return hasBegun;
  };
  expect([isTried([nobody]), isTried([nobody]), isTried([nobody], 1), isTried([])]).toEqual([true, false, true, false]);
  expect([isTried([seed]), isTried([seed], 1), isTried([seed, nobody])]).toEqual([true, false, true]);
});

test("a seed with the wrong key stays in the searching state, and logs the reason once", () => {
  const cluster = new SerfCluster(1);
  const [a, b] = [1, 2].map((key) =>
    cluster.start(`n${key}`, { memberlist: { keys: [new Uint8Array(16).fill(key)] } }),
  );
  keep(a!, [a!.host.address]);
  keep(b!, [b!.host.address, a!.host.address]);
  cluster.network.run(120_000);
  expect([stateOf(a!), stateOf(b!)]).toEqual(["first", "searching"]);
  expect(b!.host.logger.lines.filter(({ message }) => /led only .*10\.0\.0\.1.* key/.test(message))).toHaveLength(1);
  const report = cluster.settle<KeyReport>((done) => b!.serf.requestKeys("install", `${"A".repeat(22)}==`, done));
  expect([report.problem, b!.serf.memberlist.keyring?.keys().length]).toEqual([undefined, 2]);
  expect(b!.host.logger.lines.some(({ message }) => message.includes("keys reached only this node"))).toBe(true);
  expect(ping(cluster, a!)).toEqual(["n1", "complete"]);
});

test("an event and a query during the first join reach every member", () => {
  const cluster = new SerfCluster(1);
  const [a, b, c] = [cluster.start("a"), cluster.start("b"), cluster.start("c")];
  for (const name of ["one", "two"]) send(cluster, a, name);
  cluster.join(b, a, false);
  keep(c, [a.host.address]);
  c.serf.userEvent("hello", empty, false);
  expect(ping(cluster, c)).toEqual(["a", "b", "c", "complete"]);
  expect(userEvents(b)).toEqual(["user hello"]);
});

test("while no seed answers, a force-leave succeeds and a query ends by timeout", () => {
  const cluster = new SerfCluster(1);
  const node = cluster.start("node");
  keep(node, [nobody]);
  expect(cluster.settle((done) => node.serf.forceLeave("other", false, done))).toBeUndefined();
  expect(ping(cluster, node)).toEqual(["node", "timeout"]);
});

test("a node that has rejoined from its snapshot does not give up on its seeds", () => {
  const cluster = new SerfCluster(1);
  const [, b] = cluster.startJoined(2, { snapshotPath: "/snapshot" });
  cluster.network.run(1_000);
  const again = restart(cluster, b!);
  let hasGivenUp = false;
  const gaveUp = () => {
    hasGivenUp = true;
  };
  const listener = { began: nothing, answered: nothing, failed: nothing, gaveUp };
  keep(again, [closedPort(cluster, "10.0.1.1")], { intervalMs: 4_000, retriesMax: 3, listener });
  cluster.network.run(60_000);
  const seed = cluster.start("seed", {}, "10.0.1.1");
  cluster.network.run(3_000);
  expect([hasGivenUp, countOf(seed, "alive")]).toEqual([false, 3]);
});

test("a node whose former members are down accepts events, and rejoins within 2 s when one returns", () => {
  const cluster = new SerfCluster(1);
  const [a, b] = cluster.startJoined(2, { snapshotPath: "/snapshot" });
  cluster.network.run(1_000);
  cluster.network.crash(a!.host);
  const again = restart(cluster, b!);
  expect([send(cluster, again, "hello"), stateOf(again)]).toEqual(["sent", "searching"]);
  cluster.start(a!.name, {}, a!.host.address);
  cluster.expectSoon(() => stateOf(again) === "joined", "it joins", 2_000);
});

test("a shutdown ends the events, queries and requests that are waiting for the join", () => {
  const node = new SerfCluster(1).start("node");
  const ends: unknown[] = [];
  keep(node, [nobody]);
  node.serf.userEvent("held", empty, false, (error) => ends.push(error?.code));
  node.serf.query("held", empty, {}, { ended: (reason) => ends.push(reason) });
  node.serf.forceLeave("other", false, (error) => ends.push(error?.code));
  node.serf.requestKeys("list", "", ({ problem }) => ends.push(problem));
  node.serf.shutdown();
  expect(ends).toEqual(["NOT_RUNNING", "stopped", "NOT_RUNNING", "the node is shut down"]);
});

test.each(["web", "prod/web-1", "/a/", "srv:_a._tcp.b", "a b:1"])(
  "a join that names the node %s merges only with that node",
  (name) => {
    const cluster = new SerfCluster(1);
    const [target, other, node] = [cluster.start(name), cluster.start("other"), cluster.start("node")];
    const addresses = [other, target].map(({ host }) => `${name}/${host.address}`);
    const { joined, failures } = cluster.settle<JoinResult>((done) => node.serf.join(addresses, false, done));
    expect([joined, failures[0]?.reason]).toEqual([1, expect.stringContaining(`is not ${name}`)]);
    cluster.network.run(1_000);
    expect([target, other, node].map((one) => countOf(one, "alive"))).toEqual([2, 1, 2]);
  },
);

test("a member that joins again gets the event that it missed", () => {
  const cluster = new SerfCluster(1);
  const [a, b] = [cluster.start("a"), cluster.start("b")];
  cluster.join(b, a, false);
  cluster.network.partition([a.host], [b.host]);
  send(cluster, a, "missed");
  cluster.network.run(3_000);
  cluster.network.heal();
  cluster.join(b, a, false);
  expect(userEvents(b)).toEqual(["user missed"]);
});

test.each([2, 60_000])(
  "a node without seeds that restarts %i ms after an event delivers only later events",
  (afterMs) => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(3);
    send(cluster, b!, "reboot");
    cluster.network.run(afterMs);
    const again = restart(cluster, a!);
    cluster.network.run(100);
    send(cluster, b!, "later");
    cluster.network.run(300_000);
    expect(userEvents(again)).toEqual(["user later"]);
  },
);

test("a restarted node whose first join fails still delivers an event sent to it in the meantime", () => {
  const cluster = new SerfCluster(1);
  const [a, b] = cluster.startJoined(2);
  const again = restart(cluster, b!);
  keep(again, [closedPort(cluster, "10.0.1.1")]);
  cluster.network.run(20);
  send(cluster, a!, "deploy");
  cluster.network.run(20);
  cluster.join(again, a!, false);
  expect(userEvents(again)).toEqual(["user deploy"]);
});

test("among members that send no event ages, a restarted node delivers new events but no old ones", () => {
  const cluster = new SerfCluster(1);
  const [a, b] = cluster.startJoined(2, {
    memberlist: { dissemination: "timer", probeIntervalMs: 600_000, pushPullIntervalMs: 600_000 },
  });
  omitAges(a!);
  cluster.network.run(5_000);
  send(cluster, a!, "old");
  cluster.expectSoon(() => userEvents(b!).length === 1, "the event arrives");
  const again = restart(cluster, b!);
  cluster.network.run(2_000);
  send(cluster, a!, "new");
  cluster.network.run(1_000);
  expect(stateOf(again)).toBe("standalone");
  cluster.join(a!, again, false);
  cluster.network.run(120_000);
  expect(userEvents(again)).toEqual(["user new"]);
});

test.each([3, 700])("a member that joins another cluster delivers none of that cluster's %i old events", (count) => {
  const cluster = new SerfCluster(1);
  const [a, b, c, d] = ["a", "b", "c", "d"].map((name) => cluster.start(name));
  cluster.join(b!, a!, false);
  cluster.join(d!, c!, false);
  for (let index = 0; index < count; index++) send(cluster, c!, "old");
  cluster.network.run(120_000);
  cluster.join(a!, c!, false);
  send(cluster, c!, "new");
  cluster.network.run(300_000);
  expect(userEvents(a!)).toEqual(["user new"]);
});

test("a join by node name reaches a protocol 2 member that does not answer TCP pings", () => {
  const cluster = new SerfCluster(1);
  const [old, node] = [cluster.start("old"), cluster.start("node")];
  speakProtocol2(old);
  const join = (name: string) =>
    cluster.settle<JoinResult>((done) => node.serf.join([`${name}/${old.host.address}`], false, done)).joined;
  expect([join("other"), countOf(old, "alive"), join("old"), countOf(old, "alive")]).toEqual([0, 1, 1, 2]);
});

test("events and queries do not go to the address of a failed member", () => {
  const cluster = new SerfCluster(1);
  const [a, b, c] = cluster.startJoined(3);
  cluster.network.crash(c!.host);
  cluster.expectSoon(() => [a!, b!].every((node) => statusOf(node, c!.name) === "failed"), "it fails");
  const [first, heir] = [cluster.start("test-1"), cluster.start("test-2", {}, c!.host.address)];
  cluster.join(heir, first, false);
  send(cluster, a!, "deploy");
  a!.serf.query("load", empty, {}, {});
  cluster.network.run(10_000);
  const messagesOf = (node: SimulatedNode) => told(node).filter((line) => !line.startsWith("member-"));
  expect([b!, first, heir].map(messagesOf)).toEqual([["user deploy", "query load"], [], []]);
});

test("two restarted seeds that join each other before the cluster finds them deliver no old event", () => {
  const cluster = new SerfCluster(1);
  const [a, b, c] = cluster.startJoined(3);
  send(cluster, c!, "reboot");
  cluster.network.run(10_000);
  const seeds = [restart(cluster, a!), restart(cluster, b!)];
  cluster.join(seeds[0]!, seeds[1]!, false);
  cluster.network.run(300_000);
  expect(seeds.map((seed) => statusOf(seed, c!.name))).toEqual(["alive", "alive"]);
  expect(seeds.flatMap(userEvents)).toEqual([]);
});

test.each([
  ["eager", 10],
  ["timer", 10],
  ["eager", 5_000],
] as const)(
  "with %s dissemination, events of %i bytes arrive although the sender shuts down",
  (dissemination, bytes) => {
    const cluster = new SerfCluster(1);
    const [sender, ...others] = cluster.startJoined(3, { userEventBytesMax: 9_000, memberlist: { dissemination } });
    for (let count = 0; count < 20; count++) sender!.serf.userEvent("done", new Uint8Array(bytes), false);
    sender!.serf.drain(() => sender!.serf.shutdown());
    cluster.network.run(2_000);
    expect(others.map((node) => userEvents(node).length)).toEqual([20, 20]);
  },
);

test.each([0, 100, 700, 12_000])(
  "no timer fires after a shutdown %i ms into a join, a query and a leave",
  (afterMs) => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(3, { snapshotPath: "/snapshot" });
    const nodes = [a!, b!, cluster.start("lone")];
    for (const node of nodes) {
      keep(node, [nobody, "10.0.9.8"]);
      node.serf.query("load", empty, {}, {});
      node.serf.forceLeave("unknown", true, nothing);
    }
    b!.serf.leave(nothing);
    cluster.network.run(afterMs);
    for (const { serf } of nodes) serf.shutdown();
    // The last write to the snapshot ends in this time.
    cluster.network.run(20);
    const woken: string[] = [];
    for (const { host, name } of nodes) host.process.listener = (cause) => cause === "timer" && woken.push(name);
    cluster.network.run(120_000);
    expect(woken).toEqual([]);
  },
);

test("a node holds its events during discovery, and runs standalone if it finds no member", () => {
  const cluster = new SerfCluster(1);
  const [seed, node, lone] = [cluster.start("seed"), cluster.start("node"), cluster.start("lone")];
  for (const { serf } of [node, lone]) serf.joining.noteDiscoveryStarted();
  expect(stateOf(node)).toBe("joining");
  node.serf.userEvent("early", empty, false);
  cluster.network.run(200);
  expect(userEvents(node)).toEqual(["user early"]);
  node.serf.join([seed.host.address], false, nothing);
  expect(send(cluster, lone, "alone")).toBe("sent");
  cluster.network.run(2_000);
  expect([userEvents(seed).length, stateOf(node), stateOf(lone)]).toEqual([1, "joined", "standalone"]);
});
