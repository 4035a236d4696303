import { describe, expect, test } from "vitest";
import { utf8Encode } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import type { QueryEvent } from "../events/events.ts";
import type { QueryListener } from "../queries/open-query.ts";
import type { SerfMember } from "./member.ts";
import { encodeConflictResponse, NameVote, type VotingNode } from "./name-vote.ts";

const versions = {
  protocolMin: 1,
  protocolMax: 5,
  protocolCurrent: 2,
  delegateMin: 2,
  delegateMax: 5,
  delegateCurrent: 5,
};

function memberAt(address: string): SerfMember {
  return { name: "self", address, port: 7946, tags: {}, status: "alive", versions };
}

const forUs = encodeConflictResponse(memberAt("10.0.0.1"));
const forOther = encodeConflictResponse(memberAt("10.0.0.2"));
const forNobody = encodeConflictResponse(undefined);

function createVote(known?: SerfMember, changes: Partial<VotingNode> = {}) {
  const world = { asked: [] as QueryListener[], lines: [] as string[], shutdowns: 0 };
  const vote = new NameVote(
    {
      name: "self",
      endpoint: () => ({ address: "10.0.0.1", port: 7946 }),
      member: () => known,
      askConflict: (_payload, listener) => void world.asked.push(listener),
      isLatecomer: () => true,
      shutdown: () => {
        world.shutdowns += 1;
      },
      ...changes,
    },
    { enabled: () => true, log: (level, message) => void world.lines.push(`${level} ${message}`) },
  );
  return { vote, world };
}

/** Runs a vote with these answers. Returns its last log line, and whether the node shut down. */
function resultOf(...answers: readonly Uint8Array[]): string {
  const { vote, world } = createVote();
  vote.begin();
  for (const answer of answers) world.asked[0]?.responded?.("x", answer);
  world.asked[0]?.ended?.("timeout");
  return `${world.lines.at(-1)} ${world.shutdowns === 1 ? "out" : "stays"}`;
}

const stays = "INFO serf: majority in name conflict resolution";
const goes = "WARN serf: minority in name conflict resolution, quiting";

describe("the name conflict vote", () => {
  test("a node wins a name conflict vote with more than half of the answers, and shuts down otherwise", () => {
    expect(resultOf(forUs, forUs, forOther)).toBe(`${stays} [2 / 3] stays`);
    expect(resultOf(forUs)).toBe(`${stays} [1 / 1] stays`);
    expect(resultOf(forUs, forOther)).toBe(`${goes} [1 / 2] out`);
    expect(resultOf(forUs, forOther, forOther)).toBe(`${goes} [1 / 3] out`);
    expect(resultOf()).toBe(`${goes} [0 / 0] out`);
  });

  test("a name conflict vote counts an answer without a member against the node, and ignores unreadable ones", () => {
    expect(resultOf(forUs, forNobody)).toBe(`${goes} [1 / 2] out`);
    expect(resultOf(forUs, Uint8Array.of(5, 0xc0), Uint8Array.of(6, 0xc1), new Uint8Array(0))).toBe(
      `${stays} [1 / 1] stays`,
    );
  });

  test("only one name conflict vote runs at a time, and a stopped vote has no result", () => {
    const { vote, world } = createVote();
    vote.begin();
    vote.begin();
    expect(world.asked).toHaveLength(1);
    world.asked[0]?.ended?.("stopped");
    expect(world.lines).toEqual([]);
    vote.begin();
    expect(world.asked).toHaveLength(2);
  });

  test("a node answers a name conflict query with the member it knows, unless the name is its own", () => {
    const answers: (Uint8Array | string)[] = [];
    const ask = (name: string): QueryEvent => ({
      kind: "query",
      lamportTime: 1,
      name: "_serf_conflict",
      payload: utf8Encode(name),
      sourceNode: name,
      timeoutMs: 1000,
      respond: (payload) => void answers.push(payload),
    });
    createVote(memberAt("10.0.0.2")).vote.answer(ask("other"));
    createVote().vote.answer(ask("other"));
    createVote(memberAt("10.0.0.2")).vote.answer(ask("self"));
    expect(answers).toEqual([forOther, forNobody]);
  });
});

test("a node that was there first keeps its name without votes, and loses it by votes", () => {
  const results = [[], [forOther]].map((answers) => {
    const { vote, world } = createVote(undefined, { isLatecomer: () => false });
    vote.begin();
    for (const answer of answers) world.asked[0]?.responded?.("x", answer);
    world.asked[0]?.ended?.("timeout");
    return [world.lines, world.shutdowns];
  });
  expect(results).toEqual([
    [["WARN serf: no member voted in name conflict resolution, keeping the name [0 / 0]"], 0],
    [[`${goes} [0 / 1]`], 1],
  ]);
});

test("a vote that cannot be sent is logged, and a bug is thrown", () => {
  const failing = (error: Error) =>
    createVote(undefined, {
      askConflict() {
        throw error;
      },
    });
  const { vote, world } = failing(new SerfError("NOT_RUNNING", "stopped"));
  vote.begin();
  expect(world.lines).toEqual(["ERR serf: Failed to start name resolution query: stopped"]);
  expect(() => failing(new TypeError("bug")).vote.begin()).toThrow("bug");
});
