import { describe, expect, test } from "vitest";
import { SimulatedNetwork } from "../../simulator/simulated-network.ts";
import { Suspicion } from "./suspicion.ts";

/** A suspicion raised by "first" that lasts 2 to 30 s and wants three confirmations, unless said otherwise. */
function suspect(changes: { wanted?: number; minMs?: number; maxMs?: number } = {}) {
  const network = new SimulatedNetwork({ seed: 1 });
  const { clock, timers } = network.createHost({ address: "10.0.0.1" });
  const expiries: { atMs: number; confirmations: number }[] = [];
  const suspicion = new Suspicion({
    clock,
    timers,
    from: "first",
    wanted: 3,
    minMs: 2_000,
    maxMs: 30_000,
    expired: (confirmations) => expiries.push({ atMs: Math.round(network.nowMs), confirmations }),
    ...changes,
  });
  return { network, suspicion, expiries };
}

describe("a suspicion", () => {
  test("an unconfirmed suspicion expires after the maximum timeout", () => {
    const { network, expiries } = suspect();
    network.run(29_999);
    expect(expiries).toEqual([]);
    network.run(60_000);
    expect(expiries).toEqual([{ atMs: 30_000, confirmations: 0 }]);
  });

  test("a suspicion that expects no confirmations expires after the minimum timeout", () => {
    const { network, expiries } = suspect({ wanted: 0 });
    network.run(60_000);
    expect(expiries).toEqual([{ atMs: 2_000, confirmations: 0 }]);
  });

  test.each([
    [["a"], 16_000, 1],
    [["a", "b"], 7_810, 2],
    [["a", "b", "c"], 2_000, 3],
    [["a", "a", "a"], 16_000, 1],
    [["first", "first"], 30_000, 0],
    [["a", "first", "b", "a"], 7_810, 2],
    [["a", "b", "c", "d", "e"], 2_000, 3],
  ])("a suspicion that is confirmed at once by %j expires after %i ms", (names, atMs, confirmations) => {
    const { network, suspicion, expiries } = suspect();
    for (const name of names) suspicion.confirm(name);
    network.run(60_000);
    expect(expiries).toEqual([{ atMs, confirmations }]);
  });

  test("a suspicion's timeout counts from its start, not from the confirmation", () => {
    const { network, suspicion, expiries } = suspect();
    network.run(5_000);
    suspicion.confirm("a");
    network.run(60_000);
    expect(expiries).toEqual([{ atMs: 16_000, confirmations: 1 }]);
  });

  test("a suspicion confirmed after its shortened timeout expires at once, but asynchronously", () => {
    const { network, suspicion, expiries } = suspect();
    network.run(20_000);
    expect(suspicion.confirm("a")).toBe(true);
    expect(expiries).toEqual([]);
    network.run(1);
    expect(expiries).toEqual([{ atMs: 20_000, confirmations: 1 }]);
  });

  test("a suspicion accepts a confirmation only from a new member, up to the expected number", () => {
    const { suspicion } = suspect();
    expect(["first", "a", "a", "b", "c", "d"].map((name) => suspicion.confirm(name))).toEqual([
      false,
      true,
      false,
      true,
      true,
      false,
    ]);
  });

  test("a cancelled suspicion never expires and accepts no confirmations", () => {
    const { network, suspicion, expiries } = suspect();
    suspicion.confirm("a");
    suspicion.cancel();
    expect(suspicion.confirm("b")).toBe(false);
    network.run(60_000);
    expect(expiries).toEqual([]);
  });

  test("an expired suspicion accepts no confirmations", () => {
    const { network, suspicion, expiries } = suspect();
    network.run(60_000);
    expect(suspicion.confirm("a")).toBe(false);
    network.run(60_000);
    expect(expiries).toHaveLength(1);
  });

  test("a suspicion records each accusing member and the time of its first accusation", () => {
    const { network, suspicion } = suspect();
    network.run(100);
    suspicion.confirm("a");
    network.run(100);
    suspicion.confirm("b");
    suspicion.confirm("a");
    expect(suspicion.accusers).toEqual([
      { name: "first", sinceMs: 0 },
      { name: "a", sinceMs: 100 },
      { name: "b", sinceMs: 200 },
    ]);
    expect([suspicion.startedMs, suspicion.confirmations]).toEqual([0, 2]);
  });
});
