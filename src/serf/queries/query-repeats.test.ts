import { expect, test } from "vitest";
import { SimulatedNetwork } from "../../simulator/simulated-network.ts";
import type { SerfMember } from "../members/member.ts";
import { QueryRepeats } from "./query-repeats.ts";

function memberNamed(name: string): SerfMember {
  return { name, address: "10.0.0.1", port: 7946, tags: {}, status: "alive", versions: [1, 5, 2, 2, 5, 5] } as never;
}

/** Returns the time and size of each batch of repeats, for a query that `count` members never answer. */
function roundsOf(count: number): [atMs: number, members: number][] {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const silent = Array.from({ length: count }, (_, index) => memberNamed(`m${index}`));
  const rounds: [number, number][] = [];
  const send = (members: readonly SerfMember[]) => void rounds.push([Math.round(network.nowMs), members.length]);
  const repeats = new QueryRepeats({ timeoutMs: 8_000, findSilent: () => silent, send }, host);
  network.run(8_000);
  repeats.stop();
  return rounds;
}

test("a query is resent six times to members that do not answer before its timeout", () => {
  expect(roundsOf(3)).toEqual([2, 3, 4, 5, 6, 7].map((eighth) => [eighth * 1_000, 3]));
});

test("a query is resent to many silent members in batches of 32, once per member and round", () => {
  const rounds = roundsOf(1_000);
  expect(rounds.slice(0, 3)).toEqual([
    [2_000, 32],
    [2_010, 32],
    [2_020, 32],
  ]);
  const firstRound = rounds.filter(([atMs]) => atMs < 3_000);
  expect(firstRound.reduce((sum, [, members]) => sum + members, 0)).toBe(1_000);
  expect(rounds).toContainEqual([7_000, 32]);
});

test("a query is not resent if all members have answered", () => {
  expect(roundsOf(0)).toEqual([]);
});
