/** A restarted node searches for one member that answers. Each further answer would slow it down more. */

import { expect, test } from "vitest";
import { SerfCluster, type SimulatedNode } from "../support/fakes/serf-cluster.ts";
import { Cluster } from "./cluster.ts";
import { aliveRecord, Puppet } from "./puppet.ts";

const options = { snapshotPath: "/snapshot", memberlist: { pushPullIntervalMs: 0 } };

function countPushPulls({ host }: Pick<SimulatedNode, "host">): number {
  return host.logger.lines.filter(({ message }) => message.includes("Initiating push/pull")).length;
}

/** Crashes one of 6 members. The others have a state of about 20 kB. */
function crashOne() {
  const cluster = new SerfCluster(1);
  const [node, ...others] = cluster.startJoined(6, options);
  cluster.network.run(1_000);
  cluster.network.crash(node!.host);
  const { serf, host } = others[0]!;
  for (let count = 0; count < 40; count++) serf.userEvent("e", host.random.fill(new Uint8Array(400)), false, () => {});
  cluster.network.run(60_000);
  const start = (name = node!.name, address = node!.host.address) => {
    const started = cluster.start(name, options, address);
    // A ping would make the node join its sender too.
    started.serf.joining.handlePing = () => {};
    return started;
  };
  return { cluster, others, start };
}

/** Delivers the answers on a node's first `count` streams from now on in pieces of `bytes`, one every 100 ms. */
function throttle({ host: { timers, transport } }: SimulatedNode, bytes: number, count: number): void {
  const open = transport.openStream.bind(transport);
  let left = count;
  transport.openStream = (to, timeoutMs, handler) => {
    if (left-- <= 0) return open(to, timeoutMs, handler);
    let pieces = 0;
    const received = (chunk: Uint8Array) => {
      for (let at = 0; at < chunk.length; at += bytes)
        timers.after(100 * pieces++, () => handler.received(chunk.subarray(at, at + bytes)));
    };
    return open(to, timeoutMs, { opened: () => handler.opened(), received, ended() {}, closed() {} });
  };
}

test("a restarted node asks no other member while an answer arrives", () => {
  const { cluster, start } = crashOne();
  const node = start();
  throttle(node, 500, 1_000);
  cluster.network.run(3_000);
  expect(node.serf.joining.hasJoined).toBe(false);
  // After the join, the node asks further members for the events that it has missed.
  let askedBeforeJoin = 0;
  for (let steps = 0; steps < 600 && !node.serf.joining.hasJoined; steps++) {
    askedBeforeJoin = countPushPulls(node);
    cluster.network.run(10);
  }
  expect([node.serf.joining.hasJoined, askedBeforeJoin]).toEqual([true, 1]);
});

test("a member that trickles its answer does not pause the search", () => {
  const { cluster, start } = crashOne();
  const node = start();
  throttle(node, 1, 1);
  cluster.expectSoon(() => node.serf.joining.hasJoined, "it joins another member", 600);
  expect(countPushPulls(node)).toBe(2);
});

test("a search that has widened past silent members fetches one state at a time", () => {
  const cluster = new Cluster({ memberlist: options.memberlist });
  cluster.grow(4);
  const silent = [1, 2, 3].map((number) => `silent/${new Puppet(cluster.network, `10.1.0.${number}`).host.address}`);
  const live = cluster.nodes.map(({ name, host }) => `${name}/${host.address}`);
  const node = cluster.add();
  const search = { accepts: () => false, trying() {}, reached() {} };
  node.memberlist.joiner.join([...silent, ...live], () => {}, undefined, search);
  cluster.run(1_100);
  expect([node.memberlist.aliveCount, countPushPulls(node)]).toEqual([5, 1]);
});

test("an explicit join contacts every address while answers arrive, and endless answers only delay a search", () => {
  const { cluster, others, start } = crashOne();
  const node = start("new", "10.1.0.1");
  const addresses = others.slice(0, 4).map(({ host }) => host.address);
  throttle(node, 500, 1_000);
  node.serf.join(addresses, false, () => {});
  cluster.network.run(1_600);
  expect(countPushPulls(node)).toBe(4);

  const { joiner } = node.serf.memberlist;
  const keepReading = () => {
    joiner.join(addresses.slice(0, 1), () => {});
    node.host.timers.after(300, keepReading);
  };
  keepReading();
  const search = { accepts: () => false, trying() {}, reached() {} };
  expect(cluster.settle((done) => joiner.join(addresses, done, undefined, search), 20_000)).toMatchObject({
    joined: 1,
  });
});

test("the time that a node needs to decode and merge an answer counts as neither silence nor a timeout", () => {
  const quiet = { pushPullIntervalMs: 0, probeIntervalMs: 60_000, fastFailure: false, streamTimeoutMs: 1_000 };
  const cluster = new Cluster({ memberlist: quiet });
  cluster.add();
  const nodes = Array.from({ length: 10_000 }, (_, at) => aliveRecord(`m${at}`, `10.2.${at >> 8}.${at & 255}`));
  new Puppet(cluster.network, "10.1.0.1").exchange("10.0.0.1", { nodes });
  cluster.run(500);
  const node = cluster.add();
  // Each slice of work takes 600 ms.
  const after = node.host.timers.after.bind(node.host.timers);
  node.host.timers.after = (delayMs, fire) => after(delayMs || 600, fire);
  const search = { accepts: () => false, trying() {}, reached() {} };
  node.memberlist.joiner.join(["n1/10.0.0.1", "n1/10.0.0.1"], () => {}, undefined, search);
  cluster.run(9_000);
  expect(node.memberlist.aliveCount).toBeGreaterThan(500);
  expect(countPushPulls(node)).toBe(1);
});
