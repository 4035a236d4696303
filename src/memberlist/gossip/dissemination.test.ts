import { describe, expect, it } from "vitest";
import type { Metrics } from "../../base/host.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import type { UserDataDelegate } from "../delegates.ts";
import { Memberlist } from "../memberlist.ts";

/**
 * Creates a cluster of two members with no pending broadcasts. The first counts its timers and its rounds of gossip.
 */
function createPair(layer: Partial<UserDataDelegate>) {
  const network = new SimulatedNetwork({ seed: 1 });
  const counted = { timers: 0, rounds: 0 };
  const host = network.createHost({ name: "a", address: "10.0.0.1" });
  const metrics: Metrics = {
    increment: () => undefined,
    gauge: () => undefined,
    sample: (name) => {
      if (name === "memberlist.gossip") counted.rounds += 1;
    },
  };
  const timers = {
    after: (delayMs: number, fire: () => void) => {
      counted.timers += 1;
      return host.timers.after(delayMs, fire);
    },
  };
  const userData: UserDataDelegate = {
    nodeMeta: () => new Uint8Array(0),
    receiveUserMessage: () => undefined,
    takeBroadcasts: () => [],
    localState: () => new Uint8Array(0),
    mergeRemoteState: () => undefined,
    ...layer,
  };
  const one = new Memberlist(
    { nodeName: "a", dissemination: "timer", fastFailure: false },
    { ...host, metrics, timers },
    { userData },
  );
  const other = new Memberlist(
    { nodeName: "b", dissemination: "timer" },
    network.createHost({ name: "b", address: "10.0.0.2" }),
  );
  one.start();
  other.start();
  other.join(["10.0.0.1"], () => undefined);
  network.run(10_000);
  counted.timers = 0;
  counted.rounds = 0;
  return { network, one, other, counted };
}

describe("the gossip timer", () => {
  it("the gossip timer sleeps while no broadcast is pending", () => {
    const { network, counted } = createPair({ whenQueued: () => undefined });
    network.run(10_000);
    expect(counted.rounds).toBe(0);
    // Each of the 10 probes sets three timers: the next tick, the ping timeout and the probe timeout.
    // A running gossip timer would add fifty more.
    expect(counted.timers).toBeLessThan(40);
  });

  it("the gossip timer wakes within an interval when a broadcast is queued, and sleeps after it is sent", () => {
    let meta = Uint8Array.of(1);
    const { network, one, other, counted } = createPair({ whenQueued: () => undefined, nodeMeta: () => meta });
    meta = Uint8Array.of(2);
    one.updateMeta(0, () => undefined);
    network.run(250);
    expect(other.member("a")?.meta).toEqual(Uint8Array.of(2));
    network.run(10_000);
    const told = counted.rounds;
    network.run(10_000);
    expect(counted.rounds).toBe(told);
  });

  it("the gossip timer fires every interval if the delegate does not signal queued broadcasts", () => {
    const pending = [Uint8Array.of(7)];
    const { network, counted } = createPair({ takeBroadcasts: () => pending.splice(0) });
    network.run(2_000);
    expect(counted.rounds).toBe(10);
  });
});
