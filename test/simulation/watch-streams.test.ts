/** Streams that are kept open to closely watched members: what their end is taken for, what not, and what bounds them. */

import { describe, expect, it } from "vitest";
import type { MemberlistOptions } from "../../src/memberlist/options.ts";
import { encodeMessage } from "../../src/wire/codecs.ts";
import { createLabel } from "../../src/wire/label.ts";
import { sealStreamMessage } from "../../src/wire/stream-envelope.ts";
import { Cluster, type ClusterNode, linesWith } from "./cluster.ts";
import { aliveMessage, Puppet } from "./puppet.ts";

const seeds = [1, 2, 3, 4, 5, 6, 7, 8];
/** The shortest suspicion: 4 x 1 s in so small a cluster. */
const suspicionMsMin = 4_000;
const watchers = 4;

function grown(count: number, seed = 1, options: Partial<MemberlistOptions> = {}): Cluster {
  const cluster = new Cluster({ seed, memberlist: options });
  cluster.grow(count);
  cluster.run(10_000);
  return cluster;
}

/** How long after now until the first, and until all others hold the last node for dead. */
function detectionMs(cluster: Cluster): { readonly firstMs: number; readonly allMs: number } {
  const { name } = cluster.nodes.at(-1)!;
  const others = cluster.nodes.slice(0, -1);
  const startMs = cluster.network.nowMs;
  const isDead = ({ memberlist }: ClusterNode) => memberlist.member(name)?.state === "dead";
  expect(cluster.runUntil(() => others.some(isDead), 60_000)).toBe(true);
  const firstMs = cluster.network.nowMs - startMs;
  expect(cluster.runUntil(() => others.every(isDead), 60_000)).toBe(true);
  return { firstMs, allMs: cluster.network.nowMs - startMs };
}

function packetsPerNodeSecond(cluster: Cluster): number {
  const seconds = 20;
  const before = cluster.network.traffic.packets;
  cluster.run(seconds * 1_000);
  return (cluster.network.traffic.packets - before) / cluster.nodes.length / seconds;
}

/** Both ends count: those that a node keeps to others, and those that others keep to it. */
function streamsOf({ host }: ClusterNode): number {
  return host.transport.streamCount;
}

describe("watch streams", () => {
  it("with watch streams open, an idle node sends no packets beyond its probes and acks", () => {
    const cluster = grown(12);
    for (const node of cluster.nodes) expect(streamsOf(node)).toBe(2 * watchers);
    expect(packetsPerNodeSecond(cluster)).toBeLessThan(2.05);
  });

  it("with fastFailureStreams off, a node opens no watch streams and sends no extra pings", () => {
    const cluster = grown(12, 1, { fastFailureStreams: false });
    for (const node of cluster.nodes) expect(streamsOf(node)).toBe(0);
    expect(packetsPerNodeSecond(cluster)).toBeLessThan(2.05);
  });

  it("watch streams stay open in a cluster with encryption and a label", () => {
    const cluster = grown(6, 1, { keys: [new Uint8Array(16).fill(1)], label: "blue" });
    for (const node of cluster.nodes) expect(streamsOf(node)).toBe(2 * watchers);
  });

  it.each([3, 5, 20])("watch streams let all members of a cluster of %i detect a crash within 1.5 s", (count) => {
    for (const seed of seeds) {
      const cluster = grown(count, seed);
      cluster.nodes.at(-1)!.host.crash();
      const { firstMs, allMs } = detectionMs(cluster);
      expect(firstMs).toBeGreaterThan(1_000);
      expect(firstMs).toBeLessThan(1_300);
      expect(allMs).toBeLessThan(1_500);
    }
  });

  it("a node that turns off fast failure detection closes its watch streams, but is still watched", () => {
    const cluster = grown(6);
    const [first] = cluster.nodes;
    first!.memberlist.setFastFailure(false);
    cluster.run(1_000);
    expect(streamsOf(first!)).toBe(watchers);
    first!.memberlist.setFastFailure(true);
    cluster.run(5_000);
    expect(streamsOf(first!)).toBe(2 * watchers);
  });

  it("a watch stream is reopened after 30 s if the member was too slow to answer", () => {
    const cluster = grown(5);
    const last = cluster.nodes.at(-1)!;
    last.host.pause();
    last.host.transport.resetStreams();
    cluster.run(1_000);
    last.host.resume();
    cluster.run(25_000);
    expect(streamsOf(last)).toBe(watchers);
    cluster.run(5_000);
    expect(streamsOf(last)).toBe(2 * watchers);
  });

  it("a member that closes watch streams, as HashiCorp Serf does, is tried once and gets no extra pings", () => {
    const cluster = grown(4, 1, { pushPullIntervalMs: 0 });
    const others = ["10.0.1.1", "10.0.1.2", "10.0.1.3"].map((address) => new Puppet(cluster.network, address));
    for (const [index, puppet] of others.entries()) {
      puppet.answersPings = true;
      puppet.send("10.0.0.1", aliveMessage(`puppet-${index}`, puppet.host.address));
    }
    cluster.run(60_000);
    expect(cluster.nodes[0]!.memberlist.aliveCount).toBe(7);
    for (const puppet of others) {
      expect(puppet.acceptedStreams).toBeLessThanOrEqual(watchers);
      // Each of the four nodes probes one of six others a second.
      expect(puppet.heardOf("ping").length).toBeLessThan(60);
    }
  });
});

describe("fastFailureIntervalMs", () => {
  const pinging = { fastFailureIntervalMs: 750, fastFailureStreams: false, pushPullIntervalMs: 0 };

  it("lets all members detect the crash of one without a watch stream within 2.8 s", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const cluster = grown(5, seed, pinging);
      for (const { memberlist } of cluster.nodes.slice(3)) memberlist.setFastFailure(false);
      cluster.nodes.at(-1)!.host.crash();
      expect(detectionMs(cluster).allMs).toBeLessThan(2_800);
    }
  });

  it("leaves a stopped process to the ordinary timers", () => {
    for (const seed of seeds) {
      const cluster = grown(5, seed, pinging);
      cluster.nodes.at(-1)!.host.pause();
      expect(detectionMs(cluster).firstMs).toBeGreaterThan(suspicionMsMin);
    }
  });

  it.each([
    [2_000, 2_000],
    [1, 50],
  ])("of %i sends a ping every %i ms, until fast failure detection is turned off", (given, intervalMs) => {
    const cluster = grown(5, 1, { ...pinging, fastFailureIntervalMs: given });
    for (const node of cluster.nodes) expect(streamsOf(node)).toBe(0);
    const pingsAndAcks = (2 * watchers * 1_000) / intervalMs;
    expect(packetsPerNodeSecond(cluster) / (2 + pingsAndAcks)).toBeCloseTo(1, 1);
    for (const { memberlist } of cluster.nodes) memberlist.setFastFailure(false);
    expect(packetsPerNodeSecond(cluster)).toBeLessThan(2.1);
  });

  it("sends no pings to members that keep a watch stream", () => {
    expect(packetsPerNodeSecond(grown(12, 1, { fastFailureIntervalMs: 750 }))).toBeLessThan(2.05);
  });
});

describe("a closed watch stream is not a failure", () => {
  it("a watch stream to a live process is reopened after a reset, without a suspicion", () => {
    for (const seed of seeds) {
      const cluster = grown(5, seed);
      const last = cluster.nodes.at(-1)!;
      last.host.transport.resetStreams();
      expect(streamsOf(last)).toBe(0);
      cluster.run(1_000);
      expect(streamsOf(last)).toBe(2 * watchers);
      expect(cluster.nodes.flatMap((node) => linesWith(node, "Suspect"))).toEqual([]);
    }
  });

  it("a paused process whose watch streams are reset fails only after the suspicion timeout", () => {
    for (const seed of seeds) {
      const cluster = grown(5, seed);
      const last = cluster.nodes.at(-1)!;
      last.host.pause();
      last.host.transport.resetStreams();
      expect(detectionMs(cluster).firstMs).toBeGreaterThan(suspicionMsMin);
    }
  });

  it("a member stays alive if its watch streams are reset and a firewall rejects two of eight nodes", () => {
    for (const seed of seeds) {
      const cluster = grown(8, seed);
      const last = cluster.nodes.at(-1)!;
      cluster.network.reject(
        cluster.nodes.slice(0, 2).map(({ host }) => host),
        [last.host],
      );
      last.host.transport.resetStreams();
      for (let seconds = 0; seconds < 30; seconds++) {
        cluster.run(1_000);
        expect(cluster.nodes.map((node) => node.memberlist.member("n8")?.state)).not.toContain("dead");
      }
    }
  });

  it("a member that leaves and closes its watch streams is not suspected", () => {
    for (const seed of seeds) {
      const cluster = grown(6, seed);
      const last = cluster.nodes.at(-1)!;
      last.memberlist.leave(0, () => last.memberlist.shutdown());
      cluster.run(5_000);
      const [first] = cluster.nodes;
      expect(first!.memberlist.member(last.name)?.state).toBe("left");
      expect(cluster.nodes.flatMap((node) => linesWith(node, "Suspect"))).toEqual([]);
      expect(streamsOf(last)).toBe(0);
    }
  });
});

describe("failures that close no watch stream", () => {
  it("despite watch streams, a paused process is marked as failed only after the suspicion timeout", () => {
    for (const seed of seeds) {
      const cluster = grown(5, seed);
      cluster.nodes.at(-1)!.host.pause();
      expect(detectionMs(cluster).firstMs).toBeGreaterThan(suspicionMsMin);
    }
  });

  it("despite watch streams, a machine without power fails only after the suspicion timeout", () => {
    const cluster = grown(5);
    cluster.nodes.at(-1)!.host.losePower();
    expect(detectionMs(cluster).firstMs).toBeGreaterThan(suspicionMsMin);
  });

  it("a member whose outgoing messages are lost is marked as failed only after the suspicion timeout", () => {
    const cluster = grown(5);
    const last = cluster.nodes.at(-1)!;
    cluster.network.cut(
      [last.host],
      cluster.nodes.slice(0, -1).map(({ host }) => host),
    );
    expect(detectionMs(cluster).firstMs).toBeGreaterThan(suspicionMsMin);
  });

  it("a crash whose stream resets are lost is still detected early, by refused connections", () => {
    const cluster = grown(5);
    const last = cluster.nodes.at(-1)!;
    const others = cluster.nodes.slice(0, -1).map(({ host }) => host);
    cluster.network.cut([last.host], others);
    last.host.crash();
    cluster.network.heal();
    const { firstMs } = detectionMs(cluster);
    expect(firstMs).toBeGreaterThan(1_000);
    expect(firstMs).toBeLessThan(suspicionMsMin);
  });
});

describe("incoming watch streams", () => {
  const heldPing = (node: string, sourceNode: string) =>
    encodeMessage({ kind: "ping", sequence: 3, node, sourceAddress: "", sourcePort: 0, sourceNode, hold: true });
  const keys = [new Uint8Array(16).fill(1)];
  const plain = { label: createLabel(""), encryptionVersion: 1, compress: false } as const;

  function watched(options: Partial<MemberlistOptions> = {}) {
    const cluster = new Cluster({ memberlist: { streamTimeoutMs: 1_000, ...options } });
    const node = cluster.add();
    const puppet = new Puppet(cluster.network, "10.0.1.1");
    const hold = (watcher: string, keysOfPuppet: readonly Uint8Array[] = []) => {
      const sealing = { ...plain, keys: keysOfPuppet, random: puppet.host.random };
      return puppet.openRaw("10.0.0.1", sealStreamMessage(heldPing("n1", watcher), sealing));
    };
    return { cluster, node, hold };
  }

  it("a node keeps an incoming watch stream open until the watcher closes it", () => {
    const { cluster, node, hold } = watched();
    const streams = [hold("a"), hold("b")];
    cluster.run(60_000);
    for (const { received, ended } of streams) {
      expect(received).toEqual([{ kind: "ack", sequence: 3, payload: Uint8Array.of(1) }]);
      expect(ended).toBe(false);
    }
    expect(streamsOf(node)).toBe(2);
    for (const { stream } of streams) stream.destroy();
    cluster.run(1_000);
    expect(streamsOf(node)).toBe(0);
  });

  it("a second watch stream from the same watcher replaces the first one", () => {
    const { cluster, node, hold } = watched();
    const older = hold("a");
    cluster.run(1_000);
    const newer = hold("a");
    cluster.run(1_000);
    expect(older.ended).toBe(true);
    expect(newer.ended).toBe(false);
    expect(streamsOf(node)).toBe(1);
  });

  it("a node that holds 64 watch streams answers a further one and closes it", () => {
    const { cluster, node, hold } = watched();
    const streams = Array.from({ length: 65 }, (_, index) => hold(`watcher-${index}`));
    cluster.run(3_000);
    expect(streams.filter(({ ended }) => ended)).toHaveLength(1);
    expect(streams.every(({ received }) => received.length === 1)).toBe(true);
    expect(streamsOf(node)).toBe(64);
  });

  it("a node closes a watch stream if the watcher sends more data on it", () => {
    const { cluster, node, hold } = watched();
    const { stream } = hold("a");
    cluster.run(1_000);
    stream.write(Uint8Array.of(0));
    cluster.run(1_000);
    expect(streamsOf(node)).toBe(0);
  });

  it("an encrypted node accepts a watch stream only from a watcher with the key", () => {
    const { cluster, node, hold } = watched({ keys });
    const stranger = hold("a");
    const member = hold("b", keys);
    cluster.run(3_000);
    expect(stranger.ended).toBe(true);
    expect(member.ended).toBe(false);
    expect(streamsOf(node)).toBe(1);
  });

  it("a node closes its incoming watch streams when it shuts down", () => {
    const { cluster, node, hold } = watched();
    const watcher = hold("a");
    cluster.run(1_000);
    node.memberlist.shutdown();
    cluster.run(1_000);
    expect(watcher.ended).toBe(true);
    expect(streamsOf(node)).toBe(0);
  });
});
