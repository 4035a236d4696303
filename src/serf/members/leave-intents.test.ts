import { expect, test } from "vitest";
import { memberlistMember } from "../../../test/support/fakes/members.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { Broadcasts } from "../broadcasts.ts";
import { LeaveIntents } from "./leave-intents.ts";
import { SerfMembership } from "./serf-membership.ts";

function createNode() {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const nothing = () => undefined;
  const node = { name: "self", isStaying: () => false, refuteLeave: nothing, erased: nothing, report: nothing };
  const membership = new SerfMembership(node, { flapTimeoutMs: 60_000, pruneDelayMs: 6_000 }, host);
  membership.memberJoined(memberlistMember("self"));
  const broadcasts = new Broadcasts(
    {
      retransmitMult: 4,
      nodeCount: () => 2,
      sendsDirectly: () => false,
      packetBytesMax: () => 1_400,
      receivers: () => [],
      send: nothing,
    },
    host,
  );
  const done: string[] = [];
  const memberlist = {
    options: { gossipIntervalMs: 200 },
    leave: () => void done.push(`memberlist ${network.nowMs}`),
  };
  const options = { nodeName: "self", broadcastTimeoutMs: 5_000, leavePropagateDelayMs: 1_000 };
  const intents = new LeaveIntents({ options, membership, broadcasts, memberlist: () => memberlist }, host);
  const leave = () => intents.leave(() => undefined);
  return { network, host, membership, leaves: intents, intents: broadcasts.intents, done, leave };
}

test("a node without other members leaves at once", () => {
  const { done, leave } = createNode();
  leave();
  expect(done).toEqual(["memberlist 0"]);
});

test("a leave intent that is sent at once still precedes the memberlist leave by 400 ms", () => {
  const { network, membership, intents, done, leave } = createNode();
  membership.memberJoined(memberlistMember("other"));
  // Pretend that the intent was sent directly to all members, so that one gossip packet completes its broadcast.
  intents.whenQueued(() => 100);
  leave();
  network.run(10);
  expect(intents.take(0, 1_400)).toHaveLength(1);
  expect(intents.length).toBe(0);
  network.run(10_000);
  expect(done).toEqual(["memberlist 400"]);
});

test("a leave proceeds after the broadcast timeout if its intent is never gossiped", () => {
  const { network, membership, done, leave } = createNode();
  membership.memberJoined(memberlistMember("other"));
  leave();
  network.run(10_000);
  expect(done).toEqual(["memberlist 5000"]);
});

test.each([
  ["a", 1],
  ["failed", 0],
  ["self", 0],
])("without another live member, a leave intent about %s is gossiped %i times", (name, count) => {
  const { intents, leaves, membership } = createNode();
  if (name !== "self") membership.memberJoined(memberlistMember(name));
  if (name === "failed") membership.memberLeft(memberlistMember(name, { state: "dead" }));
  leaves.announce(name, false, () => undefined);
  expect(intents.length).toBe(count);
});

test("a stop ends a leave and an announcement at once, without a warning and without memberlist", () => {
  const { done, host, leaves, membership, network } = createNode();
  for (const name of ["a", "b"]) membership.memberJoined(memberlistMember(name));
  leaves.announce("a", false, (error) => done.push(`${error?.code}: ${error?.message}`));
  leaves.leave(() => done.push("left"));
  leaves.stop();
  const expected = ["NOT_RUNNING: the node is shut down", "left"];
  expect(done).toEqual(expected);
  network.run(60_000);
  expect([done, host.logger.lines.filter(({ level }) => level === "WARN")]).toEqual([expected, []]);
});
