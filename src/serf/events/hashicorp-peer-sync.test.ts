import { describe, expect, test } from "vitest";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { Broadcasts } from "../broadcasts.ts";
import { LamportClock } from "../lamport-clock.ts";
import { HashicorpPeerSync } from "./hashicorp-peer-sync.ts";

/** HashiCorp Serf refuses events that are older. */
const timesRemembered = 512;
const never = Number.POSITIVE_INFINITY;
const event = {
  kind: "user-event",
  lamportTime: 3,
  name: "x",
  payload: new Uint8Array(0),
  coalesce: false,
} as const;

/**
 * The node "self" among HashiCorp agents and other serf-ts nodes. A push/pull takes `syncMs`, and fails if that is
 * negative.
 */
function createSync(
  hashicorp: readonly string[],
  { others = [] as readonly string[], syncMs = (_name: string): number => 20 } = {},
) {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const clock = new LamportClock();
  const syncedBefore = new Map(hashicorp.map((name) => [name, 1]));
  const asked: string[] = [];
  const members = [...hashicorp, ...others, "self"].map((name) => ({ name }));
  const exchangeState = (isPreferred: (name: string) => boolean, done: (succeeded: boolean) => void) => {
    const name = hashicorp.find(isPreferred)!;
    asked.push(name);
    const { time } = clock;
    const delayMs = syncMs(name);
    if (delayMs === never) return true;
    host.timers.after(Math.abs(delayMs), () => {
      if (delayMs > 0) syncedBefore.set(name, time);
      done(delayMs > 0);
    });
    return true;
  };
  const broadcasts = new Broadcasts(
    {
      retransmitMult: 4,
      nodeCount: () => members.length,
      sendsDirectly: () => false,
      packetBytesMax: () => 1_400,
      receivers: () => [],
      send: () => undefined,
    },
    host,
  );
  const sync = new HashicorpPeerSync(
    {
      events: { clock },
      broadcasts,
      peerKinds: { isHashicorp: (name) => hashicorp.includes(name), supportsPull: (name) => others.includes(name) },
      memberlist: () => ({ options: { nodeName: "self" }, members: () => members, exchangeState }),
    },
    host,
  );
  /**
   * Sends as fast as allowed, up to `perMs` a millisecond. Returns the time it took, and how far the slowest agent was
   * behind.
   */
  const burst = (count: number, perMs: number) => {
    let sent = 0;
    let behindMax = 0;
    let passedMs = 0;
    for (; sent < count && passedMs < 60_000; passedMs++) {
      for (let index = 0; index < perMs && sent < count && sync.isReady; index++, sent++) {
        clock.witness(clock.time);
        sync.recordSent();
        behindMax = Math.max(behindMax, ...[...syncedBefore.values()].map((before) => clock.time - before));
      }
      network.run(1);
    }
    return { sent, behindMax, passedMs };
  };
  /** Receives events of other members. */
  const receive = (perSecond: number, seconds: number) => {
    for (let index = 0; index < perSecond * seconds; index++) {
      clock.witness(clock.time);
      sync.recordReceived(event, "gossip");
      network.run(1_000 / perSecond);
    }
  };
  return { network, clock, sync, asked, syncedBefore, burst, receive, broadcasts };
}

describe("syncing HashiCorp Serf agents during a local burst", () => {
  test("a burst of events never gets 512 Lamport times ahead of the slowest HashiCorp Serf agent", () => {
    const { network, clock, syncedBefore, burst } = createSync(["a", "b"], {
      syncMs: (name) => (name === "a" ? 20 : 90),
    });
    const { sent, behindMax } = burst(5_000, 8);
    expect(sent).toBe(5_000);
    expect(behindMax).toBeLessThan(timesRemembered);
    network.run(1_000);
    expect([...syncedBefore.values()]).toEqual([clock.time, clock.time]);
  });

  test("a burst of events causes a push/pull with each HashiCorp Serf agent every 150 to 512 events", () => {
    const { network, asked, burst } = createSync(["a", "b"]);
    burst(5_000, 4);
    network.run(60_000);
    expect(asked.length / 2).toBeGreaterThan(5_000 / timesRemembered);
    expect(asked.length / 2).toBeLessThan(5_000 / 150);
  });

  test("a burst of events completes without leaving any of 60 HashiCorp Serf agents 512 events behind", () => {
    const names = Array.from({ length: 60 }, (_, index) => `agent-${index}`);
    const { sent, behindMax } = createSync(names).burst(2_000, 8);
    expect(sent).toBe(2_000);
    expect(behindMax).toBeLessThan(timesRemembered);
  });

  test("a second burst of events to HashiCorp Serf agents completes when it starts soon after the first", () => {
    for (let pauseMs = 60; pauseMs < 300; pauseMs += 3) {
      const { network, burst, receive } = createSync(["a", "b"], { syncMs: () => 90 });
      burst(1_000, 8);
      network.run(pauseMs);
      receive(40, 0.025);
      expect([pauseMs, burst(1_000, 8).sent]).toEqual([pauseMs, 1_000]);
    }
  });

  test("a burst of events waits two seconds for an unresponsive HashiCorp Serf agent, then continues", () => {
    const { asked, burst } = createSync(["a", "b"], { syncMs: (name) => (name === "b" ? never : 20) });
    const { sent, passedMs } = burst(5_000, 8);
    expect(sent).toBe(5_000);
    expect(passedMs).toBeGreaterThan(1_900);
    expect(passedMs).toBeLessThan(4_000);
    expect(asked.filter((name) => name === "b")).toHaveLength(1);
  });

  test("a burst of events skips a HashiCorp Serf agent after a failed push/pull", () => {
    const { asked, burst } = createSync(["a", "b"], { syncMs: (name) => (name === "a" ? -5 : 20) });
    expect(burst(5_000, 8).sent).toBe(5_000);
    expect(asked.filter((name) => name === "a")).toHaveLength(1);
  });

  test("a burst of events is not throttled in a cluster without HashiCorp Serf agents", () => {
    const { asked, burst } = createSync([]);
    expect(burst(5_000, 10)).toMatchObject({ sent: 5_000, passedMs: 500 });
    expect(asked).toEqual([]);
  });

  test("events stop waiting for HashiCorp Serf agents once the peer sync is stopped", () => {
    const { network, sync, asked, burst } = createSync(["a"], { syncMs: () => 50_000 });
    burst(1, 1);
    for (let index = 0; index < 1_000 && sync.isReady; index++) burst(1, 1);
    expect(sync.isReady).toBe(false);
    sync.stop();
    expect(sync.isReady).toBe(true);
    const before = asked.length;
    network.run(100_000);
    expect(asked).toHaveLength(before);
  });
});

describe("syncing HashiCorp Serf agents at a low event rate", () => {
  test("events sent at a low rate are not delayed and cause no push/pull with HashiCorp Serf agents", () => {
    const { network, asked, burst } = createSync(["a"]);
    for (let index = 0; index < 2_000; index++) {
      expect(burst(1, 1).passedMs).toBe(1);
      network.run(1);
    }
    expect(asked).toEqual([]);
  });

  test("events received at a low rate cause no extra push/pull with HashiCorp Serf agents", () => {
    const { asked, receive } = createSync(["a", "b"]);
    receive(20, 30);
    expect(asked).toEqual([]);
  });
});

describe("syncing HashiCorp Serf agents while other members send many events", () => {
  test("a node that receives many events syncs each HashiCorp Serf agent regularly and after the last event", () => {
    const { network, clock, asked, syncedBefore, receive } = createSync(["a", "b"]);
    receive(200, 30);
    expect(asked.filter((name) => name === "a").length).toBeGreaterThanOrEqual(6_000 / timesRemembered);
    expect(asked.length).toBeLessThan((2 * 6_000) / 150);
    network.run(5_000);
    expect([...syncedBefore.values()]).toEqual([clock.time, clock.time]);
    const before = asked.length;
    network.run(60_000);
    expect(asked).toHaveLength(before);
  });

  test("serf-ts nodes divide the HashiCorp Serf agents to sync among themselves", () => {
    const { asked, receive } = createSync(["a", "b", "c", "d"], { others: ["one", "other"] });
    receive(200, 10);
    // "self" is the last of three in alphabetical order.
    expect(new Set(asked)).toEqual(new Set(["c"]));
  });

  test("a flood of received events causes at most two push/pulls a second with HashiCorp Serf agents", () => {
    const { asked, receive } = createSync(["a", "b"]);
    receive(4_000, 10);
    expect(asked.length).toBeGreaterThanOrEqual(16);
    expect(asked.length).toBeLessThanOrEqual(21);
    expect(Math.abs(asked.filter((name) => name === "a").length - asked.length / 2)).toBeLessThanOrEqual(1);
  });

  test("an event from a push/pull is rebroadcast only during a sync with a HashiCorp Serf agent", () => {
    const { sync, receive, broadcasts } = createSync(["a"], { syncMs: () => 5_000 });
    sync.recordReceived(event, "push-pull");
    expect(broadcasts.events.length).toBe(0);
    receive(400, 1);
    sync.recordReceived(event, "push-pull");
    expect(broadcasts.events.length).toBe(1);
  });
});

describe("the limits of push/pulls with HashiCorp agents", () => {
  const many = Array.from({ length: 20 }, (_, at) => `h${at}`);

  test("a burst begins with 256 events, and asks 16 agents at once, also those of another node's share", () => {
    const { asked, burst } = createSync(many, { others: ["a", "b", "c"], syncMs: () => never });
    burst(255, 1_000);
    expect(asked).toEqual([]);
    burst(1, 1);
    expect(asked).toHaveLength(16);
  });

  test("one push/pull follows 16 events of others, and then the node is idle", () => {
    const counts = [15, 16].map((count) => {
      const { asked, clock, network, sync } = createSync(["h1"]);
      for (let index = 0; index < count; index++) {
        clock.witness(clock.time);
        sync.recordReceived(event, "gossip");
      }
      network.run(10_000);
      return asked.length;
    });
    expect(counts).toEqual([0, 1]);
  });

  test("a burst does not wait for the events from before it, and ends", () => {
    const { asked, burst, clock, network, sync } = createSync(["h1"]);
    clock.witness(10_000);
    burst(256, 1_000);
    expect(sync.isReady).toBe(true);
    network.run(10_000);
    const count = asked.length;
    clock.witness(20_000);
    network.run(10_000);
    expect([sync.isReady, asked.length]).toEqual([true, count]);
  });

  test("a stopped node begins none", () => {
    const { asked, burst, sync } = createSync(["h1"]);
    sync.stop();
    burst(256, 1_000);
    expect(asked).toEqual([]);
  });
});
