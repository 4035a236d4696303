import { describe, expect, test } from "vitest";
import { memberlistMember } from "../../../test/support/fakes/members.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import type { SerfEvent } from "../events/events.ts";
import type { SerfMember } from "./member.ts";
import { SerfMembership } from "./serf-membership.ts";
import { encodeTags } from "./tags.ts";

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

/** The membership of a node named "self", which knows itself. */
function createMembership() {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.9" });
  const told: string[] = [];
  const erased: string[] = [];
  const node = {
    staying: true,
    refutations: 0,
    name: "self",
    isStaying: () => node.staying,
    refuteLeave: () => void node.refutations++,
    erased: (name: string) => void erased.push(name),
    report: (event: SerfEvent) => {
      if ("members" in event) told.push(`${event.kind} ${event.members.map(({ name }) => name).join(",")}`);
    },
  };
  const membership = new SerfMembership(node, { flapTimeoutMs: minuteMs, pruneDelayMs: 6000 }, host);
  membership.memberJoined(memberlistMember("self"));
  told.length = 0;
  const leave = (name: string, lamportTime: number, prune = false) =>
    membership.receiveLeaveIntent({ kind: "leave", node: name, lamportTime, prune });
  const join = (name: string, lamportTime: number) =>
    membership.receiveJoinIntent({ kind: "join", node: name, lamportTime });
  const statusOf = (name: string) => membership.member(name)?.status;
  const log = () => host.logger.lines.map(({ level, message }) => `${level} ${message}`);
  return { network, host, node, membership, told, erased, leave, join, statusOf, log };
}

describe("an overdue leave", () => {
  test("an overdue leave intent is repeated once after 30 s, and the member is alive again 15 s later", () => {
    const { network, membership, leave, statusOf } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    leave("web", 5);
    network.run(29_999);
    expect(membership.overdueLeaves()).toEqual([]);
    network.run(1);
    expect(membership.overdueLeaves()).toEqual([{ kind: "leave", lamportTime: 5, node: "web", prune: false }]);
    expect(membership.overdueLeaves()).toEqual([]);
    network.run(14_999);
    expect(membership.overdueLeaves()).toEqual([]);
    expect(statusOf("web")).toBe("leaving");
    network.run(1);
    expect(membership.overdueLeaves()).toEqual([]);
    expect(statusOf("web")).toBe("alive");
    leave("web", 5);
    expect(statusOf("web")).toBe("alive");
    leave("web", 6);
    network.run(30_000);
    expect(membership.overdueLeaves()).toHaveLength(1);
  });

  test("a leave intent is not repeated after a newer join intent from the member", () => {
    const { network, membership, leave, join } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    leave("web", 5);
    join("web", 6);
    network.run(60_000);
    expect(membership.overdueLeaves()).toEqual([]);
  });

  test("a leave also becomes overdue if the intent arrived before the member was known", () => {
    const { network, membership, leave } = createMembership();
    leave("web", 5);
    network.run(100_000);
    membership.memberJoined(memberlistMember("web"));
    expect(membership.overdueLeaves()).toEqual([]);
    network.run(30_000);
    expect(membership.overdueLeaves()).toHaveLength(1);
    membership.memberLeft(memberlistMember("web"));
    network.run(30_000);
    expect(membership.overdueLeaves()).toEqual([]);
  });
});

describe("notifications from memberlist", () => {
  test("a memberlist join adds an alive member with its tags and address", () => {
    const { membership, told, log } = createMembership();
    membership.memberJoined(memberlistMember("web", { tags: { role: "web" }, address: "10.0.0.2" }));
    expect(membership.member("web")).toMatchObject({ tags: { role: "web" }, status: "alive", address: "10.0.0.2" });
    expect(told).toEqual(["member-join web"]);
    expect(log()).toContain("INFO serf: EventMemberJoin: web 10.0.0.2");
  });

  test("a departed member is marked as left after a leave intent, and as failed without one", () => {
    const { membership, told, leave, log } = createMembership();
    for (const name of ["crashed", "leaver"]) membership.memberJoined(memberlistMember(name));
    leave("leaver", 5);
    for (const name of ["crashed", "leaver"]) membership.memberLeft(memberlistMember(name));
    expect(membership.members().map(({ name, status }) => `${name} ${status}`)).toEqual([
      "self alive",
      "crashed failed",
      "leaver left",
    ]);
    expect(told.slice(2)).toEqual(["member-failed crashed", "member-leave leaver"]);
    expect(log()).toContain("INFO serf: EventMemberFailed: crashed 10.0.0.1");
    expect(log()).toContain("INFO serf: EventMemberLeave: leaver 10.0.0.1");
  });

  test("a member that memberlist reports as left is marked as left once, even if its intent arrives later", () => {
    const { membership, told, leave } = createMembership();
    membership.memberJoined(memberlistMember("leaver"));
    membership.memberLeft({ ...memberlistMember("leaver"), state: "left" });
    expect(membership.member("leaver")?.status).toBe("left");
    leave("leaver", 5);
    expect(membership.member("leaver")?.status).toBe("left");
    expect(told).toEqual(["member-join leaver", "member-leave leaver"]);
  });

  test("the departure of an unknown or already failed member causes no event", () => {
    const { membership, told } = createMembership();
    membership.memberLeft(memberlistMember("stranger"));
    membership.memberJoined(memberlistMember("web"));
    membership.memberLeft(memberlistMember("web"));
    membership.memberLeft(memberlistMember("web"));
    expect(told).toEqual(["member-join web", "member-failed web"]);
  });

  test("a memberlist update changes a member's tags and address, and keeps its status", () => {
    const { membership, told, leave, log } = createMembership();
    membership.memberUpdated(memberlistMember("stranger"));
    membership.memberJoined(memberlistMember("web"));
    leave("web", 5);
    membership.memberUpdated(memberlistMember("web", { tags: { role: "db" }, address: "10.0.0.3" }));
    expect(membership.member("web")).toMatchObject({ tags: { role: "db" }, address: "10.0.0.3", status: "leaving" });
    expect(told).toEqual(["member-join web", "member-update web"]);
    expect(log()).toContain("INFO serf: EventMemberUpdate: web");
  });

  test("a failed member counts as a flap only if it returns within the flap timeout", () => {
    const { network, host, membership } = createMembership();
    for (const awayMs of [minuteMs - 1, minuteMs]) {
      membership.memberJoined(memberlistMember("web"));
      membership.memberLeft(memberlistMember("web"));
      network.run(awayMs);
    }
    membership.memberJoined(memberlistMember("web"));
    expect(host.metrics.counters.get("serf.member.flap")).toBe(1);
    expect(host.metrics.counters.get("serf.member.failed")).toBe(2);
  });

  test("an announced restart is not a flap, but a crash after it is", () => {
    const { host, membership } = createMembership();
    const restarting = { ...memberlistMember("web"), meta: encodeTags({ "serf.restarting": "" }, 5) };
    for (const member of [restarting, restarting, memberlistMember("web")]) {
      membership.memberJoined(member);
      membership.memberLeft(member);
    }
    membership.memberJoined(memberlistMember("web"));
    expect([host.metrics.counters.get("serf.member.flap"), membership.countFlaps("web", minuteMs)]).toEqual([1, 1]);
  });

  test("a member with undecodable tags joins without tags, and the error is logged", () => {
    const { membership, log } = createMembership();
    membership.memberJoined(memberlistMember("web", { meta: Uint8Array.of(255, 0xc1) }));
    expect(membership.member("web")).toMatchObject({ tags: {}, status: "alive" });
    expect(log().some((line) => line.startsWith("ERR serf: Failed to decode tags: "))).toBe(true);
  });

  test("a returned member object does not change when the member later fails", () => {
    const { membership } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    const before = membership.member("web");
    membership.memberLeft(memberlistMember("web"));
    expect(before?.status).toBe("alive");
  });
});

describe("an intent", () => {
  test("an intent about an unknown member is kept and applied when the member joins", () => {
    const { membership, leave, join, statusOf } = createMembership();
    expect(leave("web", 5)).toBe(true);
    expect(leave("web", 5)).toBe(false);
    expect(join("db", 7)).toBe(true);
    for (const name of ["web", "db"]) membership.memberJoined(memberlistMember(name));
    expect(statusOf("web")).toBe("leaving");
    expect(statusOf("db")).toBe("alive");
    expect(membership.statusTimes()).toEqual(
      new Map([
        ["self", 0],
        ["web", 5],
        ["db", 7],
      ]),
    );
  });

  test("an intent advances the membership clock past its Lamport time, even if it changes no status", () => {
    const { membership, leave, join } = createMembership();
    leave("stranger", 41);
    expect(membership.clock.time).toBe(42);
    join("self", 50);
    expect(membership.clock.time).toBe(51);
  });

  test("a join intent cancels an older leave intent", () => {
    const { membership, leave, join, statusOf } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    expect(leave("web", 5)).toBe(true);
    expect(statusOf("web")).toBe("leaving");
    expect(join("web", 6)).toBe(true);
    expect(statusOf("web")).toBe("alive");
    expect(join("web", 6)).toBe(false);
  });

  test("each leave intent is rebroadcast only once, even for a member that is leaving or has left", () => {
    const { membership, leave } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    expect([leave("web", 5), leave("web", 5), leave("web", 6), leave("web", 6)]).toEqual([true, false, true, false]);
    membership.memberLeft(memberlistMember("web"));
    expect([leave("web", 7), leave("web", 7), leave("web", 6)]).toEqual([true, false, false]);
  });

  test("a node that is not leaving refutes a leave intent about itself and does not rebroadcast it", () => {
    const { node, leave, statusOf } = createMembership();
    expect(leave("self", 5)).toBe(false);
    expect(node.refutations).toBe(1);
    expect(statusOf("self")).toBe("alive");
    node.staying = false;
    expect(leave("self", 6)).toBe(true);
    expect(statusOf("self")).toBe("leaving");
    expect(node.refutations).toBe(1);
  });

  test("a leave intent marks a failed member as left", () => {
    const { membership, told, leave, statusOf, log } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    membership.memberLeft(memberlistMember("web"));
    expect(leave("web", 5)).toBe(true);
    expect(statusOf("web")).toBe("left");
    expect(told.at(-1)).toBe("member-leave web");
    expect(log()).toContain("INFO serf: EventMemberLeave (forced): web 10.0.0.1");
  });
});

describe("pruning", () => {
  test("a leave intent with prune removes a failed member at once", () => {
    const { membership, told, leave, statusOf, log } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    membership.memberLeft(memberlistMember("web"));
    leave("web", 5, true);
    expect(statusOf("web")).toBeUndefined();
    expect(told.slice(1)).toEqual(["member-failed web", "member-leave web", "member-reap web"]);
    expect(log()).toContain("INFO serf: EventMemberReap (forced): web 10.0.0.1");
  });

  test("a leave intent with prune removes a leaving member after six seconds", () => {
    const { network, membership, told, leave, statusOf } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    leave("web", 5, true);
    network.run(3000);
    membership.memberLeft(memberlistMember("web"));
    network.run(2999);
    expect(statusOf("web")).toBe("left");
    network.run(1);
    expect(statusOf("web")).toBeUndefined();
    expect(told).toEqual(["member-join web", "member-leave web", "member-reap web"]);
  });

  test("a pending prune spares a member that cancels its leave with a join intent", () => {
    const { network, membership, leave, join, statusOf } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    leave("web", 5, true);
    join("web", 6);
    network.run(10_000);
    expect(statusOf("web")).toBe("alive");
  });

  test("a node never prunes itself", () => {
    const { network, node, leave, statusOf } = createMembership();
    node.staying = false;
    leave("self", 5, true);
    network.run(10_000);
    expect(statusOf("self")).toBe("leaving");
  });

  test("stopping the membership cancels a pending prune, even after repeated prune intents", () => {
    const { network, membership, told, leave } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    leave("web", 5, true);
    leave("web", 6, true);
    membership.stop();
    network.run(10_000);
    expect(told).toEqual(["member-join web"]);
  });
});

describe("reaping", () => {
  const timeouts = { intentMs: 5 * minuteMs, failedMs: dayMs, leftMs: 2 * dayMs };

  test("the reaper removes failed and left members after their timeouts, and never an alive member", () => {
    const { network, membership, told, erased, leave, log } = createMembership();
    for (const name of ["crashed", "leaver", "alive"]) membership.memberJoined(memberlistMember(name));
    leave("leaver", 5);
    for (const name of ["crashed", "leaver"]) membership.memberLeft(memberlistMember(name));
    told.length = 0;
    network.run(dayMs);
    membership.reap(timeouts);
    expect(told).toEqual([]);
    network.run(1);
    membership.reap(timeouts);
    expect(told).toEqual(["member-reap crashed"]);
    expect(erased).toEqual(["crashed"]);
    network.run(dayMs);
    membership.reap(timeouts);
    expect(told).toEqual(["member-reap crashed", "member-reap leaver"]);
    expect(log()).toContain("INFO serf: EventMemberReap: leaver");
    expect(membership.members().map(({ name }) => name)).toEqual(["self", "alive"]);
  });

  test("a timeout override makes the reaper keep individual members for a longer or shorter time", () => {
    const { network, membership, erased, leave } = createMembership();
    const names = ["short", "usual", "long", "for ever", "no number"];
    for (const name of names) membership.memberJoined(memberlistMember(name));
    leave("short", 5);
    for (const name of names) membership.memberLeft(memberlistMember(name));
    const asked: string[] = [];
    const times = [minuteMs, undefined, 3 * dayMs, Number.POSITIVE_INFINITY, Number.NaN];
    const override = ({ name, status }: SerfMember, timeoutMs: number): number => {
      asked.push(`${name} ${status} ${timeoutMs / dayMs}`);
      return times[names.indexOf(name)] ?? timeoutMs;
    };
    const reap = (): void => membership.reap({ ...timeouts, override });
    network.run(minuteMs + 1);
    reap();
    expect(asked).toEqual([
      "short left 2",
      "usual failed 1",
      "long failed 1",
      "for ever failed 1",
      "no number failed 1",
    ]);
    expect(erased).toEqual(["short"]);
    network.run(dayMs);
    reap();
    expect(erased).toEqual(["short", "usual"]);
    network.run(100 * dayMs);
    reap();
    expect(erased).toEqual(["short", "usual", "long"]);
  });

  test("the reaper spares a failed member that has rejoined", () => {
    const { network, membership, statusOf } = createMembership();
    membership.memberJoined(memberlistMember("web"));
    membership.memberLeft(memberlistMember("web"));
    membership.memberJoined(memberlistMember("web"));
    network.run(3 * dayMs);
    membership.reap(timeouts);
    expect(statusOf("web")).toBe("alive");
  });

  test("the reaper discards expired intents about members that never joined", () => {
    const { network, membership, leave, statusOf } = createMembership();
    leave("web", 5);
    network.run(5 * minuteMs + 1);
    membership.reap(timeouts);
    membership.memberJoined(memberlistMember("web"));
    expect(statusOf("web")).toBe("alive");
  });

  test("a node never reaps itself, however long ago it left", () => {
    const { network, node, membership, leave, statusOf } = createMembership();
    node.staying = false;
    leave("self", 5);
    membership.memberLeft(memberlistMember("self"));
    network.run(3 * dayMs);
    membership.reap(timeouts);
    expect(statusOf("self")).toBe("left");
  });
});
