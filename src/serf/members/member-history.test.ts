/** What a node remembers of a member over time: flaps, the order of failures, and when it is removed. */

import { expect, test } from "vitest";
import { memberlistMember } from "../../../test/support/fakes/members.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { SerfMembership } from "./serf-membership.ts";

function createMembership(...names: string[]) {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.9" });
  network.run(1_000_000);
  const nothing = () => undefined;
  const node = { name: "self", isStaying: () => false, refuteLeave: nothing, erased: nothing, report: nothing };
  const membership = new SerfMembership(node, { flapTimeoutMs: 60_000, pruneDelayMs: 6_000 }, host);
  const join = (name: string, tags = {}) => membership.memberJoined(memberlistMember(name, { tags }));
  for (const name of ["self", ...names]) join(name);
  return {
    ...{ network, host, membership, join },
    end: (name: string, state: "dead" | "left" = "dead") => membership.memberLeft(memberlistMember(name, { state })),
    intend: (node: string, prune = false, lamportTime = 1) =>
      membership.receiveLeaveIntent({ kind: "leave", node, lamportTime, prune }),
    names: () => membership.members().map(({ name }) => name),
  };
}

test("the last ten quick returns after a failure count as flaps, and returns after a leave do not", () => {
  const { end, join, membership, network } = createMembership("a", "b");
  expect([membership.countFlaps("a", 1), membership.countFlaps("unknown", 1)]).toEqual([0, 0]);
  for (let round = 0; round < 12; round++) {
    end("a");
    end("b", "left");
    network.run(1_000);
    for (const name of ["a", "b"]) join(name);
  }
  expect([2_000, 60_000].map((ms) => membership.countFlaps("a", ms))).toEqual([3, 10]);
  expect(membership.countFlaps("b", 60_000)).toBe(0);
});

test("the latest failure comes first", () => {
  const { end, membership, network } = createMembership("a", "b", "c");
  for (const name of ["b", "a", "c"]) {
    end(name);
    network.run(1);
  }
  expect(membership.latestFailed().map(({ name }) => name)).toEqual(["c", "a", "b"]);
});

test("a leaving member is present, but not alive", () => {
  const { end, intend, membership } = createMembership("a", "b");
  intend("a");
  end("b");
  expect([membership.othersPresent().map(({ name }) => name), membership.hasOthersAlive()]).toEqual([["a"], false]);
});

test("a failed program is removed after a minute, and an agent after its time", () => {
  const { end, join, membership, names, network } = createMembership("agent", "alive");
  join("program", { "serf.program": "agent" });
  for (const name of ["agent", "program"]) end(name);
  const reapAfter = (ms: number) => {
    network.run(ms);
    membership.reap({ intentMs: 0, failedMs: 100_000, leftMs: 0 });
    return names().join(" ");
  };
  expect([60_000, 1, 40_000].map(reapAfter)).toEqual(["self agent alive program", "self agent alive", "self alive"]);
});

test("a pruned member that takes long to leave is removed once it has left, unless the node has stopped", () => {
  const lists = [false, true].map((stops) => {
    const { end, intend, membership, names, network } = createMembership("a");
    intend("a", true);
    intend("a", true, 2);
    network.run(13_000);
    end("a", "left");
    if (stops) membership.stop();
    network.run(6_000);
    return names();
  });
  expect(lists).toEqual([["self"], ["self", "a"]]);
});

test("a member that has refuted its prune stays when it leaves later, and the node never prunes itself", () => {
  const { end, intend, membership, names, network } = createMembership("a");
  intend("a", true);
  intend("self", true);
  membership.receiveJoinIntent({ kind: "join", node: "a", lamportTime: 2 });
  network.run(7_000);
  for (const name of ["a", "self"]) end(name, "left");
  network.run(60_000);
  expect(names()).toEqual(["self", "a"]);
});

test("a join intent does not revive a failed member", () => {
  const { end, membership } = createMembership("a");
  end("a");
  membership.receiveJoinIntent({ kind: "join", node: "a", lamportTime: 2 });
  expect(membership.member("a")?.status).toBe("failed");
});

test("joins and updates reach the listeners and the metrics, and valid tags cause no error", () => {
  const { host, join, membership } = createMembership();
  const changed: string[] = [];
  membership.onChange((name) => changed.push(name));
  join("a");
  membership.memberUpdated(memberlistMember("a"));
  expect(changed).toEqual(["a", "a"]);
  expect(["join", "update"].map((kind) => host.metrics.counters.get(`serf.member.${kind}`))).toEqual([2, 1]);
  expect(host.logger.lines.filter(({ level }) => level === "ERR")).toEqual([]);
});
