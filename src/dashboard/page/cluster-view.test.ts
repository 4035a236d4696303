import { expect, test } from "vitest";
import { type ClusterEvent, failureTimes, historyOf } from "../shared/cluster-event.ts";
import type { Member } from "../shared/member.ts";
import { ClusterView } from "./cluster-view.ts";

const versions = {
  protocolMin: 1,
  protocolMax: 5,
  protocolCurrent: 2,
  delegateMin: 2,
  delegateMax: 5,
  delegateCurrent: 5,
};
const web: Member = {
  name: "web",
  address: "10.0.0.1",
  port: 7946,
  status: "alive",
  tags: { a: "1", b: "2" },
  versions,
};

const logOf = (...events: readonly ClusterEvent[]) => events.map((event, number) => ({ event, number })).reverse();
const members = [{ ...web, status: "failed" }];

test("member events update the member list of the dashboard page", () => {
  const view = new ClusterView();
  view.replace([web]);
  expect(view.members).toEqual([web]);
  view.apply({ timeMs: 2, kind: "member-failed", members });
  expect(view.members).toEqual(members);
  view.apply({ timeMs: 3, kind: "member-reap", members });
  expect(view.members).toEqual([]);
});

test("a member's history omits the other members of a shared event", () => {
  const log = logOf({ timeMs: 1, kind: "member-join", members: [{ ...web, name: "db" }, web] });
  expect(historyOf(log, "web")).toEqual(logOf({ timeMs: 1, kind: "member-join", members: [web] }));
});

test("the dashboard uses the time of a member's most recent failure", () => {
  const log = logOf(
    { timeMs: 1, kind: "member-failed", members },
    { timeMs: 2, kind: "member-failed", members },
    { timeMs: 3, kind: "member-join", members: [web] },
  );
  expect([...failureTimes(log)]).toEqual([["web", 2]]);
});
