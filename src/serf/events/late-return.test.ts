import { expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { emptyBytes } from "../../base/bytes.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { LateReturn } from "./late-return.ts";

/** A restarted seed that has met `newcomers`. By default, `meet` simulates a push/pull with its former cluster. */
function createSeed(newcomers = ["new-1", "new-2"], hasEvents = false) {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const members = ["self", ...newcomers].map((name) => serfMember(name));
  const joining = { hasJoined: true, isReturning: false };
  const told: string[][] = [];
  const exchangeState = (suits: (name: string) => boolean) => told.push(newcomers.filter(suits));
  const late = new LateReturn(
    {
      options: { nodeName: "self" },
      membership: {
        member: (name: string) => members.find((one) => one.name === name),
        withStatus: (status: string) => members.filter((one) => one.status === status),
      },
      memberlist: () => ({ exchangeState }),
      joining: () => joining,
      hasEvents: () => hasEvents,
    } as never,
    host,
  );
  const meet = (peers: Record<string, string> = { self: "alive", old: "alive" }, changes = {}) => {
    late.notePeers(Object.entries(peers).map(([name, state]) => ({ name, state })) as never);
    const statusTimes = new Map(Object.keys(peers).map((name) => [name, 1]));
    return late.detect({ eventTime: 9, events: [], statusTimes, ...changes } as never);
  };
  return { network, host, late, joining, told, meet };
}

const withAge = (ageMs?: number) => ({ time: 1, items: [{ name: "a", payload: emptyBytes, ageMs }] });

test("a seed that finds its former members tells each newcomer once, and its push/pulls say so for a minute", () => {
  const { host, late, meet, network, told } = createSeed();
  expect(late.notice).toBeUndefined();
  expect([meet(), meet(), told]).toEqual([9, 9, [["new-1"], ["new-2"]]]);
  network.run(59_999);
  expect(late.notice).toEqual({ eventTime: 9, names: ["new-1", "new-2"] });
  network.run(1);
  expect([late.notice, host.logger.lines]).toEqual([undefined, []]);
});

test("it tells at most 64 newcomers, and warns if events were sent meanwhile", () => {
  const { host, meet, told } = createSeed(
    Array.from({ length: 65 }, (_, at) => `new-${at}`),
    true,
  );
  meet();
  expect(told).toHaveLength(64);
  expect(host.logger.lines).toMatchObject([
    { level: "WARN", message: expect.stringMatching(/before its former ones\. .* may ignore the user events/) },
  ]);
});

test.each([
  ["some events lack their age", undefined, { events: [withAge(1), withAge()] }, 9],
  ["the other side lists a newcomer as dead", { self: "alive", old: "alive", "new-1": "dead" }, {}, 9],
  ["another member says that this node is a newcomer", {}, { lateReturn: { eventTime: 4, names: ["self"] } }, 4],
  ["all events have their age", undefined, { events: [withAge(1)] }, undefined],
  ["the cluster has had no event", undefined, { eventTime: 1 }, undefined],
  ["the other side does not list this node", { old: "alive" }, {}, undefined],
  ["both sides know a member, as after a partition", { self: "alive", old: "alive", "new-1": "alive" }, {}, undefined],
  ["the other side has no new member", { self: "alive" }, {}, undefined],
])("if %s, the time of the return is as given", (_, peers, changes, time) => {
  expect(createSeed().meet(peers, changes)).toBe(time);
});

test("a node that knows of its restart returns although both sides know a member", () => {
  const { joining, meet } = createSeed();
  joining.isReturning = true;
  expect(meet({ self: "alive", old: "alive", "new-1": "alive" })).toBe(9);
});

test.each([
  [{ self: "alive", old: "alive" }, undefined],
  [{ old: "alive" }, 9],
])("after a first push/pull with %j, a later return has the time %s", (peers, time) => {
  const { joining, meet } = createSeed();
  joining.hasJoined = false;
  expect(meet(peers)).toBeUndefined();
  joining.hasJoined = true;
  expect(meet()).toBe(time);
});
