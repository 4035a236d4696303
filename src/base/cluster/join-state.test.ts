import { expect, test } from "vitest";
import { isSeekingCluster, type JoinFacts, joinStateOf, notJoinedText, whyNotJoined } from "./join-state.ts";

test.each<[string, Partial<JoinFacts>, string, boolean, boolean]>([
  ["without seeds", {}, "standalone", true, false],
  ["in its first attempt", { isTrying: true, seeds: "itself, which is all" }, "joining", false, true],
  ["whose seeds do not answer", { seeds: "none" }, "searching", false, true],
  ["whose seeds and former members do not answer", { seeds: "none", missesFormer: true }, "searching", false, true],
  ["whose former members do not answer", { missesFormer: true }, "searching", true, true],
  ["that is the first of several seeds", { seeds: "only itself" }, "searching", true, true],
  ["that is the only seed", { seeds: "itself, which is all" }, "first", true, false],
  [
    "that is the only seed and had members",
    { seeds: "itself, which is all", missesFormer: true },
    "searching",
    true,
    true,
  ],
  ["that has met a member", { hasMetMember: true, isTrying: true, seeds: "none" }, "joined", true, false],
  ["that has met a member which knew it", { hasMetMember: true, missesFormer: true }, "joined", true, false],
  ["that has met all former members", { hasMetMember: true, isReturning: true }, "joined", true, false],
  [
    "that has met a stranger on its way to former members",
    { hasMetMember: true, isReturning: true, missesFormer: true },
    "joining",
    false,
    true,
  ],
])(
  "a node %s gets the expected join state, and all checks of that state agree",
  (_, facts, state, isSettled, looks) => {
    const alone = {
      hasMetMember: false,
      isReturning: false,
      isTrying: false,
      missesFormer: false,
      seeds: "has none",
    } as const;
    expect(joinStateOf({ ...alone, ...facts })).toEqual({ state, isSettled });
    expect([isSeekingCluster(state), whyNotJoined({ join: { state } }) !== undefined]).toEqual([looks, looks]);
  },
);

test("an agent whose name another node holds counts as not joined, and one without a join state as joined", () => {
  expect(whyNotJoined({ join: { state: "joined" }, serf: { name_held_by: "10.0.0.2:7946" } })).toContain("10.0.0.2");
  expect(whyNotJoined({ serf: {} })).toBeUndefined();
});

test("the message of a node that has not joined keeps its released wording", () => {
  const message = `the node ${notJoinedText("i/o timeout")}`;
  expect(message).toBe("the node has not joined its cluster yet (i/o timeout)");
});
