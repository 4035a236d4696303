/** Clusters that are short of processor time: they must do less, and recover. */

import { afterEach, expect, test, vi } from "vitest";
import { TcpFallback } from "../../src/memberlist/paths/tcp-fallback.ts";
import { AckWaiters } from "../../src/memberlist/probe/ack-waiters.ts";
import { OverloadDetector } from "../../src/memberlist/probe/overload-detector.ts";
import { runScenario, type Scenario, SimulatedNetwork, type Step } from "../../src/simulator/index.ts";
import { SerfCluster, type SimulatedNode, told } from "../support/fakes/serf-cluster.ts";

const arrival: Step[] = [{ kind: "addNodes" }, { kind: "wait", ms: 1_500 }];

/** An idle node uses a sixth of its processor. For a minute it would need nearly all. */
const slowMinute: Scenario = {
  processor: { packetMs: 15, connectionMs: 150 },
  steps: [
    ...Array.from({ length: 30 }, () => arrival).flat(),
    { kind: "wait", ms: 30_000 },
    { kind: "slow", nodes: ["all"], processor: { packetMs: 80, connectionMs: 800 } },
    { kind: "wait", ms: 60_000 },
    { kind: "calm" },
  ],
};

const packetsOf = ({ host }: SimulatedNode) => host.transport.counts.packets;

afterEach(() => {
  vi.restoreAllMocks();
});

test("a simulated process handles a packet only after the CPU time of its earlier work has passed", () => {
  const network = new SimulatedNetwork({ seed: 1, latencyMs: 1, processor: { packetMs: 10, connectionMs: 100 } });
  const [from, to] = ["10.0.0.1", "10.0.0.2"].map((address) => network.createHost({ address }));
  const handledMs: number[] = [];
  to!.transport.listen({
    receivePacket: () => void handledMs.push(network.nowMs),
    acceptStream: () => expect.unreachable(),
    packetFailed: () => expect.unreachable(),
  });
  to!.transport.openStream(from!, 1_000, { opened() {}, received() {}, ended() {}, closed() {} });
  for (let sent = 0; sent < 3; sent++) from!.transport.sendPacket(to!, Uint8Array.of(sent));
  network.run(1_000);
  expect(handledMs).toEqual([100, 110, 120]);
});

test.each([1, 2])("a cluster that was short of CPU time for a minute becomes idle again (seed %i)", (seed) => {
  const { violations, settledAfterMs } = runScenario(slowMinute, { seed });
  expect(violations).toEqual([]);
  expect(settledAfterMs).toBeLessThan(30_000);
});

test("the idle checker detects nodes that mistake late acks for blocked UDP", () => {
  vi.spyOn(OverloadDetector.prototype, "factor", "get").mockReturnValue(1);
  vi.spyOn(TcpFallback.prototype, "recordUdpAck").mockReturnValue();
  const { receiveAck } = AckWaiters.prototype;
  vi.spyOn(AckWaiters.prototype, "receiveAck").mockImplementation(function (this: AckWaiters, _, ack, atMs) {
    receiveAck.call(this, { address: "10.9.9.9", port: 1 }, ack, atMs);
  });
  expect(runScenario(slowMinute).violations[0]?.checker).toBe("idle");
});

test("the checkers accept traffic from a burst of events for as long as it takes to send the burst", () => {
  const serf = { memberlist: { dissemination: "timer", compression: false, gossipNodes: 1 } } as const;
  const bursts = ["n1", "n2", "n3"].map((node): Step => ({ kind: "event", node, count: 2_400 }));
  const steps: Step[] = [{ kind: "addNodes", count: 3 }, { kind: "wait", ms: 5_000 }, ...bursts, { kind: "calm" }];
  const { violations, settledAfterMs } = runScenario({ serf, steps });
  expect(violations).toEqual([]);
  expect(settledAfterMs).toBeGreaterThan(90_000);
});

test("at two joins a second, eager dissemination adds under 25 % more packets and does not delay events", () => {
  const [eager, timer] = (["eager", "timer"] as const).map((dissemination) => {
    const cluster = new SerfCluster(1);
    const options = { coalescePeriodMs: 0, memberlist: { dissemination } };
    const nodes = cluster.startJoined(2, options);
    for (let index = 0; index < 58; index++) {
      nodes.push(cluster.start(`joiner-${index}`, options));
      cluster.join(nodes.at(-1)!, nodes[0]!);
      cluster.network.run(500);
    }
    const packets = packetsOf(nodes[1]!);
    cluster.network.setLink([nodes[1]!.host], [nodes[2]!.host], { loss: 1 });
    nodes[1]!.serf.userEvent("deploy", new Uint8Array(0), false);
    cluster.network.run(5);
    return { packets, hasCopy: told(nodes[2]!).includes("user deploy") };
  });
  expect(eager!.packets / timer!.packets).toBeLessThan(1.25);
  expect([eager!.hasCopy, timer!.hasCopy]).toEqual([true, false]);
});

test.each([
  ["sends its suspicion to all members at once", 0.5, true],
  ["leaves its suspicion to the gossip timer if it gets late acks", 700, false],
])("a node %s", (_, latency, isAtOnce) => {
  const cluster = new SerfCluster(1);
  const nodes = [cluster.start("first")];
  // The others do not probe, so the suspicion begins at the first node.
  for (let index = 1; index < 20; index++) {
    nodes.push(cluster.start(`n${index}`, { memberlist: { probeIntervalMs: 0 } }));
    cluster.join(nodes[index]!, nodes[0]!);
  }
  const { network } = cluster;
  const node = nodes[0]!;
  network.setLink(undefined, [node.host], { latency });
  network.run(15_000);
  nodes[19]!.host.pause();
  const suspects = () => node.serf.memberlist.suspects().length > 0;
  let before = 0;
  cluster.expectSoon(
    () => {
      if (!suspects()) before = packetsOf(node);
      return suspects();
    },
    "it suspects the member",
    60_000,
  );
  network.run(1);
  expect(packetsOf(node) - before >= 19).toBe(isAtOnce);
});
