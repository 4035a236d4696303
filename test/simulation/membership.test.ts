import { describe, expect, it } from "vitest";
import { utf8Decode, utf8Encode } from "../../src/base/bytes.ts";
import { SerfError } from "../../src/base/errors.ts";
import type { Delegates } from "../../src/memberlist/delegates.ts";
import { memberlistProfiles } from "../../src/memberlist/options.ts";
import type { JoinResult } from "../../src/memberlist/sync/joiner.ts";
import { Cluster, linesWith } from "./cluster.ts";

function everybodySees(cluster: Cluster, name: string, state: string, except: readonly string[] = []): boolean {
  return cluster.nodes.every((node, index) => except.includes(node.name) || cluster.seen(index, name) === state);
}

/** Writes down what a member delegate is told: "joined n2", "left n2 dead" … */
function recordEvents(into: string[]): Delegates {
  return {
    members: {
      memberJoined: (member) => into.push(`joined ${member.name}`),
      memberLeft: (member) => into.push(`left ${member.name} ${member.state}`),
      memberUpdated: (member) => into.push(`updated ${member.name} ${utf8Decode(member.meta)}`),
    },
  };
}

function withMeta(meta: { text: string }): Delegates {
  return {
    userData: {
      nodeMeta: () => utf8Encode(meta.text),
      receiveUserMessage: () => {},
      takeBroadcasts: () => [],
      localState: () => new Uint8Array(0),
      mergeRemoteState: () => {},
    },
  };
}

describe("joining", () => {
  for (const size of [2, 3, 10, 30]) {
    it(`${size} nodes have complete member lists 2 s after all have joined the first one`, () => {
      const cluster = new Cluster();
      for (let count = 0; count < size; count += 1) cluster.add().memberlist.join(["10.0.0.1"], () => {});
      cluster.run(2_000);
      expect(cluster.nodes.map((node) => node.memberlist.members().length)).toEqual(new Array(size).fill(size));
    });
  }

  it("a join counts the nodes that it reached, and gives a reason for each address that failed", () => {
    const cluster = new Cluster();
    cluster.add();
    cluster.network.crash(cluster.add().host);
    const joiner = cluster.add();
    let result: JoinResult | undefined;
    const addresses = ["10.0.0.1", "10.0.0.2:7946", "nowhere.example", "/10.0.0.1", "10.0.0.1:99999"];
    joiner.memberlist.join(addresses, (joined) => {
      result = joined;
    });
    cluster.run(30_000);
    expect(result?.joined).toBe(1);
    expect(result?.failures.map((failure) => failure.address)).toEqual(addresses.slice(1));
    expect(result?.failures.map((failure) => failure.reason)).toEqual([
      expect.stringMatching(/^Failed to join 10\.0\.0\.2: .*refused/),
      expect.stringContaining("Failed to resolve nowhere.example: "),
      "Failed to resolve /10.0.0.1: empty node name provided",
      expect.stringContaining("Failed to resolve 10.0.0.1:99999: "),
    ]);
  });

  it("each join resolves a host name again and contacts all of its addresses", () => {
    const cluster = new Cluster();
    for (let count = 0; count < 3; count += 1) cluster.add();
    const joiner = cluster.add();
    cluster.network.setName("seeds.example", ["10.0.0.1"]);
    const joined: number[] = [];
    joiner.memberlist.join(["seeds.example"], (result) => joined.push(result.joined));
    cluster.run(1_000);
    cluster.network.setName("seeds.example", ["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    joiner.memberlist.join(["seeds.example:7946"], (result) => joined.push(result.joined));
    cluster.run(1_000);
    expect(joined).toEqual([1, 3]);
  });

  it("a join contacts each target of a service's SRV records at its own port", () => {
    const cluster = new Cluster();
    for (let count = 0; count < 3; count += 1) cluster.add();
    const joiner = cluster.add();
    const service = "_serf._tcp.example.org";
    const results: JoinResult[] = [];
    joiner.memberlist.join([`srv:${service}`], (result) => results.push(result));
    cluster.run(1_000);
    cluster.network.setService(service, [
      { address: "10.0.0.1", port: 7946 },
      { address: "10.0.0.2", port: 7999 },
      { address: "10.0.0.3", port: 7946 },
    ]);
    joiner.memberlist.join([`srv:${service}`], (result) => results.push(result));
    cluster.run(11_000);
    cluster.network.setService(service, [{ address: joiner.host.address, port: joiner.host.port }]);
    joiner.memberlist.join([`srv:${service}`], (result) => results.push(result));
    cluster.run(1_000);
    expect(results.map(({ joined, failures }) => [joined, failures.map(({ reason }) => reason)])).toEqual([
      [0, [`Failed to resolve srv:${service}: lookup ${service}: no such service`]],
      [2, [expect.stringMatching(/^Failed to join 10\.0\.0\.2: /)]],
      [0, []],
    ]);
    expect(results.at(-1)?.reachedSelf).toBe(true);
    expect(joiner.memberlist.aliveCount).toBe(3);
  });

  it("a join logs its push/pull and its stream connections on the two nodes", () => {
    const cluster = new Cluster();
    cluster.add();
    const joiner = cluster.add();
    joiner.memberlist.join(["n1/10.0.0.1"], () => {});
    cluster.run(1_000);
    expect(linesWith(joiner, "memberlist: Initiating push/pull sync with: n1 10.0.0.1:7946")).toHaveLength(1);
    // The ping that checks the name, and the push/pull.
    expect(linesWith(cluster.nodes[0]!, "memberlist: Stream connection from=10.0.0.2")).toHaveLength(2);
  });

  it("with requireNodeNames, a join fails for an address without a node name", () => {
    const cluster = new Cluster({ memberlist: { requireNodeNames: true } });
    cluster.add();
    const joined: number[] = [];
    const joiner = cluster.add();
    joiner.memberlist.join(["10.0.0.1"], (result) => joined.push(result.joined));
    joiner.memberlist.join(["n1/10.0.0.1"], (result) => joined.push(result.joined));
    cluster.run(5_000);
    expect(joined).toEqual([0, 1]);
    expect(everybodySees(cluster, "n2", "alive")).toBe(true);
  });

  it("a join in progress fails for every address when the node shuts down", () => {
    const cluster = new Cluster();
    const joiner = cluster.add();
    let result: JoinResult | undefined;
    joiner.memberlist.join(["10.9.9.9", "10.9.9.8"], (joined) => {
      result = joined;
    });
    cluster.run(100);
    joiner.memberlist.shutdown();
    expect(result).toEqual({
      joined: 0,
      failures: [
        { address: "10.9.9.9", reason: "shut down" },
        { address: "10.9.9.8", reason: "shut down" },
      ],
    });
    expect(() => joiner.memberlist.join(["10.0.0.1"], () => {})).toThrow(SerfError);
  });
});

describe("failure detection", () => {
  it("with the lan profile and no fast failure detection, a crash is detected in 4 to 14 s", () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const cluster = new Cluster({ seed, memberlist: { fastFailure: false } });
      cluster.grow(10);
      cluster.run(5_000);
      cluster.network.crash(cluster.nodes[3]!.host);
      const startMs = cluster.network.nowMs;
      expect(cluster.runUntil(() => everybodySees(cluster, "n4", "dead", ["n4"]), 30_000)).toBe(true);
      // At least the shortest suspicion of 4 s; at most a probe round of 10 s, and the longest suspicion of 24 s.
      const tookMs = cluster.network.nowMs - startMs;
      expect(tookMs).toBeGreaterThan(4_000);
      expect(tookMs).toBeLessThan(14_000);
    }
  });

  it("a detected failure is logged in HashiCorp memberlist's words, and reported to the delegate once", () => {
    const events: string[] = [];
    const cluster = new Cluster({ memberlist: { fastFailure: false } });
    const first = cluster.add({}, recordEvents(events));
    cluster.grow(4);
    cluster.network.crash(cluster.nodes[4]!.host);
    cluster.runUntil(() => cluster.seen(0, "n5") === "dead", 30_000);
    expect(events).toEqual(["joined n1", "joined n2", "joined n3", "joined n4", "joined n5", "left n5 dead"]);
    const lines = cluster.nodes.flatMap((node) => node.host.logger.lines.map((line) => line.message));
    expect(lines).toContain("memberlist: Failed UDP ping: n5 (timeout reached)");
    expect(lines).toContain("memberlist: Suspect n5 has failed, no acks received");
    const marking = lines.filter((line) => line.startsWith("memberlist: Marking n5 as failed"));
    expect(marking[0]).toMatch(
      /^memberlist: Marking n5 as failed, suspect timeout reached \([0-2] peer confirmations\)$/,
    );
    expect(first.host.metrics.counters.get("memberlist.msg.dead")).toBe(1);
  });

  it("a cluster of two detects a crash after the minimum suspicion timeout", () => {
    const cluster = new Cluster();
    cluster.grow(2);
    cluster.run(3_000);
    cluster.network.crash(cluster.nodes[1]!.host);
    const startMs = cluster.network.nowMs;
    expect(cluster.runUntil(() => cluster.seen(0, "n2") === "dead", 10_000)).toBe(true);
    expect(cluster.network.nowMs - startMs).toBeLessThan(1_000 + 1_000 + 4_000 + 100);
  });

  it("a node that is alone sends no packets and stays healthy", () => {
    const cluster = new Cluster();
    const only = cluster.add();
    cluster.run(120_000);
    expect(only.memberlist.aliveCount).toBe(1);
    expect(only.memberlist.healthScore).toBe(0);
    expect(only.host.metrics.counters.get("memberlist.udp.sent")).toBeUndefined();
  });

  it("in a cluster of two, a node probes the other one in every probe interval", () => {
    const cluster = new Cluster({ memberlist: { pushPullIntervalMs: 0 } });
    cluster.grow(2);
    cluster.run(60_000);
    const probes = cluster.nodes[0]!.host.metrics.samples.get("memberlist.probeNode")?.count ?? 0;
    expect(probes).toBeGreaterThanOrEqual(59);
  });

  it("a dead member is forgotten soon after gossipToTheDeadMs has passed", () => {
    const cluster = new Cluster();
    cluster.grow(3);
    cluster.network.crash(cluster.nodes[2]!.host);
    cluster.runUntil(() => cluster.seen(0, "n3") === "dead", 30_000);
    cluster.run(29_000);
    expect(cluster.seen(0, "n3")).toBe("dead");
    cluster.run(10_000);
    expect(cluster.seen(0, "n3")).toBeUndefined();
    expect(cluster.nodes[0]!.memberlist.estimatedSize).toBe(2);
  });

  it("no member is falsely marked as failed in ten minutes at 10 % packet loss", () => {
    const events: string[] = [];
    const cluster = new Cluster({ seed: 7, loss: 0.1 });
    cluster.add({}, recordEvents(events));
    cluster.grow(19);
    cluster.run(600_000);
    expect(events.filter((event) => event.startsWith("left"))).toEqual([]);
    expect(cluster.nodes.map((node) => node.memberlist.aliveCount)).toEqual(new Array(20).fill(20));
  });

  it("a node does not suspect a member that it can reach only through indirect pings", () => {
    const cluster = new Cluster();
    cluster.grow(5);
    const [n1, n2] = cluster.nodes;
    cluster.network.partition([n1!.host], [n2!.host]);
    cluster.run(120_000);
    expect(linesWith(n1!, "Failed UDP ping: n2")).not.toHaveLength(0);
    expect(linesWith(n1!, "Suspect n2")).toEqual([]);
    expect(everybodySees(cluster, "n2", "alive")).toBe(true);
    expect(n1!.memberlist.healthScore).toBe(0);
  });

  it("a member that only TCP reaches stays alive, and the log warns of a misconfigured network", () => {
    const cluster = new Cluster({ memberlist: { fallbackStreamsMax: 0, pushPullIntervalMs: 5_000 } });
    cluster.grow(3);
    cluster.network.setLoss(1);
    cluster.run(60_000);
    expect(cluster.nodes.map((node) => node.memberlist.aliveCount)).toEqual([3, 3, 3]);
    const warning = "memberlist: Was able to connect to n2 but other probes failed, network may be misconfigured";
    expect(linesWith(cluster.nodes[0]!, warning)).not.toHaveLength(0);
  });

  it("a member that only TCP reaches is marked as failed if stream pings are off", () => {
    const cluster = new Cluster({ memberlist: { streamPings: false, pushPullIntervalMs: 0 } });
    cluster.grow(3);
    cluster.network.setLoss(1);
    cluster.run(60_000);
    expect(cluster.nodes[0]!.memberlist.aliveCount).toBe(1);
  });
});

describe("false suspicions", () => {
  it("a falsely suspected member refutes the suspicion with a higher incarnation", () => {
    const cluster = new Cluster();
    cluster.grow(4);
    const [n1, n2] = cluster.nodes;
    cluster.network.partition(
      [n2!.host],
      cluster.nodes.filter((node) => node !== n2).map((node) => node.host),
    );
    expect(cluster.runUntil(() => cluster.seen(0, "n2") === "suspect", 20_000)).toBe(true);
    cluster.network.heal();
    expect(cluster.runUntil(() => everybodySees(cluster, "n2", "alive", ["n2"]), 10_000)).toBe(true);
    expect(n1!.memberlist.member("n2")?.incarnation).toBeGreaterThan(1);
    expect(linesWith(n2!, "memberlist: Refuting a suspect message (from: ")).not.toHaveLength(0);
  });

  it("two sides of a partition that marked each other as dead reunite after one join", () => {
    const cluster = new Cluster();
    cluster.grow(6);
    const [left, right] = [cluster.nodes.slice(0, 3), cluster.nodes.slice(3)];
    cluster.network.partition(
      left.map((node) => node.host),
      right.map((node) => node.host),
    );
    cluster.runUntil(() => cluster.seen(0, "n4") === "dead" && cluster.seen(3, "n1") === "dead", 60_000);
    cluster.network.heal();
    left[0]!.memberlist.join(["10.0.0.4"], () => {});
    const healed = (): boolean => cluster.nodes.every((node) => node.memberlist.aliveCount === 6);
    expect(cluster.runUntil(healed, 10_000)).toBe(true);
  });
});

describe("leaving", () => {
  it("other members see a leaving node as left within 2 s, and never as failed", () => {
    const events: string[] = [];
    const cluster = new Cluster();
    cluster.add({}, recordEvents(events));
    cluster.grow(4);
    const leaver = cluster.nodes[4]!;
    let doneAtMs = 0;
    const startMs = cluster.network.nowMs;
    leaver.memberlist.leave(5_000, (error) => {
      expect(error).toBeUndefined();
      doneAtMs = cluster.network.nowMs;
    });
    expect(cluster.runUntil(() => everybodySees(cluster, "n5", "left"), 2_000)).toBe(true);
    cluster.runUntil(() => doneAtMs > 0, 5_000);
    expect(doneAtMs - startMs).toBeLessThan(2_000);
    leaver.memberlist.shutdown();
    cluster.run(60_000);
    expect(events.filter((event) => event.includes("n5"))).toEqual(["joined n5", "left n5 left"]);
  });

  it("a join fails if its target has left and knows no live member", () => {
    const cluster = new Cluster();
    cluster.add().memberlist.leave(0, () => {});
    const results: JoinResult[] = [];
    cluster.add().memberlist.join(["10.0.0.1"], (result) => results.push(result));
    cluster.run(1_000);
    const reason = "Failed to join 10.0.0.1: it has left the cluster and knows no live member";
    expect(results).toEqual([{ joined: 0, failures: [{ address: "10.0.0.1", reason }] }]);
  });

  it("a node that is alone leaves at once, and a second leave succeeds too", () => {
    const cluster = new Cluster();
    const only = cluster.add();
    let done = 0;
    only.memberlist.leave(5_000, () => {
      done += 1;
    });
    only.memberlist.leave(5_000, () => {
      done += 1;
    });
    expect(done).toBe(2);
    expect(only.memberlist.localMember.state).toBe("left");
    cluster.run(120_000);
    expect(only.memberlist.localMember.state).toBe("left");
  });

  it("a leave fails with TIMEOUT if it cannot be broadcast in time", () => {
    const cluster = new Cluster({ memberlist: { gossipIntervalMs: 0, probeIntervalMs: 0 } });
    cluster.grow(2);
    let code: string | undefined;
    cluster.nodes[1]!.memberlist.leave(3_000, (error) => {
      code = error?.code;
    });
    cluster.run(3_100);
    expect(code).toBe("TIMEOUT");
  });

  it("a member that leaves frees its name for a node at another address", () => {
    const cluster = new Cluster();
    cluster.grow(3);
    const leaver = cluster.nodes[2]!;
    leaver.memberlist.leave(5_000, () => leaver.memberlist.shutdown());
    cluster.run(3_000);
    cluster.add({ nodeName: "n3" }, {}, "10.0.0.33").memberlist.join(["10.0.0.1"], () => {});
    cluster.run(3_000);
    expect(cluster.nodes[0]!.memberlist.member("n3")).toMatchObject({ address: "10.0.0.33", state: "alive" });
    expect(cluster.nodes[1]!.memberlist.member("n3")).toMatchObject({ address: "10.0.0.33", state: "alive" });
    const line = "memberlist: Updating address for left or failed node n3 from 10.0.0.3:7946 to 10.0.0.33:7946";
    expect(linesWith(cluster.nodes[0]!, line)).toHaveLength(1);
  });
});

describe("node metadata", () => {
  it("a change of a node's metadata reaches another member as an update", () => {
    const events: string[] = [];
    const cluster = new Cluster();
    cluster.add({}, recordEvents(events));
    const meta = { text: "v1" };
    const changing = cluster.add({}, withMeta(meta));
    changing.memberlist.join(["10.0.0.1"], () => {});
    cluster.run(1_000);
    meta.text = "v2";
    let told = false;
    changing.memberlist.updateMeta(5_000, (error) => {
      told = error === undefined;
    });
    cluster.run(3_000);
    expect(told).toBe(true);
    expect(utf8Decode(cluster.nodes[0]!.memberlist.member("n2")!.meta)).toBe("v2");
    expect(events).toEqual(["joined n1", "joined n2", "updated n2 v2"]);
  });

  it("a node that restarts with different metadata refutes its old metadata", () => {
    const cluster = new Cluster();
    cluster.grow(3);
    cluster.network.crash(cluster.nodes[2]!.host);
    cluster.run(200);
    const again = cluster.add({ nodeName: "n3" }, withMeta({ text: "new" }), "10.0.0.3");
    again.memberlist.join(["10.0.0.1"], () => {});
    cluster.run(5_000);
    expect(utf8Decode(cluster.nodes[0]!.memberlist.member("n3")!.meta)).toBe("new");
    expect(linesWith(again, "memberlist: Refuting an alive message for 'n3' (10.0.0.3:7946)")).not.toHaveLength(0);
  });
});

describe("push/pull", () => {
  it("a cluster converges and detects a crash even if every UDP packet is lost", () => {
    const cluster = new Cluster({ loss: 1, memberlist: { pushPullIntervalMs: 5_000 } });
    for (let count = 0; count < 8; count += 1) cluster.add().memberlist.join(["10.0.0.1"], () => {});
    const converged = (): boolean => cluster.nodes.every((node) => node.memberlist.aliveCount === 8);
    expect(cluster.runUntil(converged, 60_000)).toBe(true);
    cluster.network.crash(cluster.nodes[7]!.host);
    expect(cluster.runUntil(() => everybodySees(cluster, "n8", "dead", ["n8"]), 120_000)).toBe(true);
  });

  it("a push/pull records the sizes of both states and the member count per state", () => {
    const cluster = new Cluster();
    cluster.grow(3);
    const { gauges, samples } = cluster.nodes[2]!.host.metrics;
    expect(gauges.get("memberlist.node.instances.alive")).toBe(1);
    expect(gauges.get("memberlist.node.instances.dead")).toBe(0);
    expect(gauges.get("memberlist.size.local")).toBeGreaterThan(50);
    expect(samples.get("memberlist.size.remote")?.max).toBeGreaterThan(gauges.get("memberlist.size.local")!);
  });

  it("a push/pull works over streams that deliver one byte at a time", () => {
    const cluster = new Cluster({ streamChunkBytesMax: 1 });
    cluster.grow(3);
    expect(cluster.nodes[2]!.memberlist.aliveCount).toBe(3);
  });
});

describe("shutting down", () => {
  it("a shutdown fails pending operations with NOT_RUNNING, and the node sends no more packets", () => {
    const cluster = new Cluster({ memberlist: { gossipIntervalMs: 0 } });
    cluster.grow(3);
    const { memberlist } = cluster.nodes[2]!;
    const codes: (string | undefined)[] = [];
    memberlist.sendReliable({ address: "10.9.9.9", port: 7946 }, new Uint8Array(1), (error) => codes.push(error?.code));
    memberlist.leave(0, (error) => codes.push(error?.code));
    memberlist.shutdown();
    memberlist.shutdown();
    expect(codes).toEqual(["NOT_RUNNING", "NOT_RUNNING"]);
    expect(() => memberlist.leave(0, () => {})).toThrow(SerfError);
    const sentBefore = cluster.nodes[2]!.host.metrics.counters.get("memberlist.udp.sent");
    cluster.run(60_000);
    expect(cluster.nodes[2]!.host.metrics.counters.get("memberlist.udp.sent")).toBe(sentBefore);
    expect(cluster.seen(0, "n3")).not.toBe("alive");
  });
});

describe("starting", () => {
  it.each([
    ["192.0.2.1", {}, 0],
    ["fd00::1", {}, 0],
    ["8.8.8.8", {}, 1],
    ["2a00:1450::1", {}, 1],
    ["8.8.8.8", { keys: [new Uint8Array(16)] }, 0],
  ])("a node at %s with %o warns %i times about a public address without encryption", (address, options, times) => {
    const node = new Cluster().add(options, {}, address);
    expect(linesWith(node, "memberlist: Binding to public address without encryption!")).toHaveLength(times);
  });

  it("a node uses the configured advertise address and port in its own member record", () => {
    const cluster = new Cluster();
    const node = cluster.add({ advertise: { address: "192.0.2.7", port: 9000 } });
    expect(node.memberlist.localMember).toMatchObject({ address: "192.0.2.7", port: 9000, state: "alive" });
  });
});

describe("the profiles", () => {
  for (const [name, profile] of Object.entries(memberlistProfiles)) {
    it(`a cluster with the ${name} profile detects a crash`, () => {
      const cluster = new Cluster({ memberlist: profile });
      cluster.grow(5);
      cluster.network.crash(cluster.nodes[4]!.host);
      expect(cluster.runUntil(() => everybodySees(cluster, "n5", "dead", ["n5"]), 200_000)).toBe(true);
    });
  }
});

describe("determinism", () => {
  it("a simulation writes the same log for the same seed, and a different log for another seed", () => {
    const trace = (seed: number): string => {
      const cluster = new Cluster({ seed, loss: 0.2 });
      cluster.grow(8);
      cluster.network.crash(cluster.nodes[2]!.host);
      cluster.run(60_000);
      const lines = cluster.nodes.flatMap((node) =>
        node.host.logger.lines.map((line) => `${node.name} ${line.atMs} ${line.message}`),
      );
      return [...lines, cluster.network.eventCount].join("\n");
    };
    expect(trace(11)).toBe(trace(11));
    expect(trace(11)).not.toBe(trace(12));
  });
});
