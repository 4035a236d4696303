import { describe, expect, test } from "vitest";
import { createMemberParts, memberAt } from "../../../test/support/fakes/memberlist-parts.ts";
import { emptyBytes } from "../../base/bytes.ts";
import { Memberlist } from "../memberlist.ts";
import type { MemberlistOptions } from "../options.ts";
import type { Member } from "./member.ts";
import { PresenceChecks } from "./presence-checks.ts";

const refusing = "10.0.0.3";
const ofCluster = { isAnswer: true, isLone: false, isOwnClaim: false };
const own = memberAt("self", { address: "10.0.0.1" });
const waiting = "INFO The name self is in use at 10.0.0.2:7946. Waiting for that node to end";

function createNode(options: Partial<MemberlistOptions> = {}) {
  const parts = createMemberParts(options);
  const name = parts.names.own;
  /** Simulates a push/pull that lists this node's name, by default at another address. */
  const list = (changes: Partial<Member> = {}, source = {}) =>
    name.receiveListing(memberAt("self", changes), { ...ofCluster, ...source });
  return { ...parts, name, list };
}

describe("a check of presence", () => {
  function createChecks() {
    const parts = createMemberParts();
    const checks = new PresenceChecks(parts.deps, 5_000);
    const found: string[] = [];
    const check = (changes: Partial<Member> = {}) => checks.check(memberAt("a", changes), (one) => found.push(one));
    return { ...parts, checks, found, check };
  }

  test("tells a process that answers from one that hangs, a closed port, another node and no host", () => {
    const { check, found, network } = createChecks();
    const hostAt = (address: string) => network.createHost({ address, port: 7946 });
    new Memberlist({ nodeName: "a" }, hostAt("10.0.0.4")).start();
    new Memberlist({ nodeName: "b" }, hostAt("10.0.0.5")).start();
    const nothing = () => undefined;
    const handler = new Proxy({}, { get: () => nothing });
    hostAt("10.0.0.6").transport.listen(new Proxy({} as never, { get: () => () => handler }));
    for (const address of ["10.0.0.4", "10.0.0.6", refusing, "10.0.0.5", "10.0.0.2"]) {
      check({ address });
      network.run(1_000);
    }
    expect(found).toEqual(["answers", "hangs", "refuses", "absent", "absent"]);
  });

  test("takes the answer to its packet", () => {
    const { check, deps, found, sent } = createChecks();
    check();
    deps.acks.receiveAck(own, { kind: "ack", sequence: 1, payload: emptyBytes }, 0);
    expect([sent, found]).toEqual([["10.0.0.2: ping a"], ["answers"]]);
  });

  test("asks an address once in its time, at most 16 at once, and reports nothing after a stop", () => {
    const { check, checks, found, network, sent } = createChecks();
    check();
    check();
    expect(sent).toHaveLength(1);
    for (let port = 1; port <= 20; port++) check({ port });
    expect(sent).toHaveLength(16);
    checks.stop();
    network.run(1_000);
    expect(found).toEqual([]);
  });
});

describe("the name of a failed member", () => {
  function claim(incarnation: number, meanwhile = (_: ReturnType<typeof createNode>): void => undefined) {
    const node = createNode();
    node.add("a");
    node.end("a");
    node.add("a", { address: "10.0.0.4", incarnation });
    meanwhile(node);
    node.network.run(1_000);
    const member = node.membership.find("a");
    return `${member?.state} at ${member?.address}:${member?.port}`;
  }

  test("goes to a newer claim if the member is not found", () => {
    expect([claim(2), claim(1)]).toEqual(["alive at 10.0.0.4:7946", "dead at 10.0.0.2:7946"]);
  });

  test("stays if the member has died anew meanwhile, or the node has stopped", () => {
    const again = claim(2, ({ add, end }) => {
      add("a", { incarnation: 3 });
      end("a", "other", 3);
    });
    expect([again, claim(2, ({ names }) => names.stop())]).toEqual(Array(2).fill("dead at 10.0.0.2:7946"));
  });

  test.each([
    ["10.0.0.5", 7946],
    ["10.0.0.2", 1],
  ])("stays with a third node at %s:%i that has had it meanwhile", (address, port) => {
    const state = claim(2, ({ end, membership }) => {
      membership.receiveAlive({ ...memberAt("a", { address, port }), kind: "alive", node: "a" }, "successor");
      end("a");
    });
    expect(state).toBe(`dead at ${address}:${port}`);
  });

  test("is not given away after the member was forgotten", () => {
    expect(claim(2, ({ deps }) => deps.table.removeWhere((row) => row > 0))).toMatch(/^undefined/);
  });
});

describe("a node whose name the members list elsewhere", () => {
  test.each([
    [true, [true, true, false]],
    [false, [false, false, false]],
  ])("with nameTakeover %s expects that before its first push/pull: %j", (nameTakeover, expected) => {
    const { name, network } = createNode({ nameTakeover });
    const states = [0, 14_999, 1].map((ms) => {
      network.run(ms);
      return name.isWaiting;
    });
    expect(states).toEqual(expected);
  });

  test("does not wait after a push/pull that lists it, or that lacks its name", () => {
    const { name } = createNode();
    name.receiveListing(undefined, ofCluster);
    expect([name.isWaiting, name.listedState]).toEqual([false, undefined]);
    name.receiveListing(own, ofCluster);
    expect([name.isWaiting, name.listedState]).toEqual([false, "alive"]);
  });

  test("says so once, outbids each incarnation once, and announces itself when it is listed", () => {
    const { gossip, list, log, name } = createNode();
    for (const incarnation of [1, 1, 5]) list({ incarnation });
    expect([log(), name.holder?.incarnation, name.isWaiting]).toEqual([[waiting], 5, true]);
    expect(gossip()).toEqual(["alive self 2", "alive self 6"]);
    list(own);
    expect([name.holder, gossip()]).toEqual([undefined, ["alive self 6"]]);
  });

  test("has no holder and no line in its log if the other node has left", () => {
    const { list, log, name } = createNode();
    list({ state: "left" });
    expect([name.holder, log()]).toEqual([undefined, []]);
  });

  test.each([
    ["without nameTakeover", () => createNode({ nameTakeover: false }), () => undefined],
    ["after its leave", createNode, ({ membership }) => membership.leave(() => undefined)],
    ["after a stop", createNode, ({ names }) => names.stop()],
  ] as [string, typeof createNode, (node: ReturnType<typeof createNode>) => void][])(
    "does not wait %s",
    (_, create, prepare) => {
      const node = create();
      prepare(node);
      node.list();
      expect(node.name.holder).toBeUndefined();
    },
  );

  test.each([
    ["a member reports the other node within the time to wait", 15_000, {}, true],
    ["that comes later", 15_001, {}, false],
    ["the other node itself claims the name", 0, { isOwnClaim: true }, false],
  ])("after it has joined, waits if %s: %j", (_, delayMs, source, waits) => {
    const { add, list, name, network } = createNode();
    list(own);
    add("a");
    network.run(delayMs);
    list({}, source);
    expect(name.holder !== undefined).toBe(waits);
  });

  test("is a newcomer in its first push/pull, also if gossip has brought members, and whenever it is alone", () => {
    const early = createNode();
    early.add("a");
    early.list({}, { isOwnClaim: true });
    const alone = createNode();
    alone.name.receiveListing(undefined, ofCluster);
    alone.network.run(60_000);
    alone.list({}, { isOwnClaim: true });
    expect([early.name.isWaiting, alone.name.isWaiting]).toEqual([true, true]);
  });

  test.each([
    [5_000, true],
    [5_001, false],
  ])("yields to another lone node that it joins %i ms after its start: %s", (delayMs, yields) => {
    const { list, name, network } = createNode();
    network.run(delayMs);
    list({}, { isLone: true });
    expect(name.holder !== undefined).toBe(yields);
  });

  test("follows the other node after the time to wait, without waiting anew, and asks ever more rarely", () => {
    const { exchanges, list, name, network } = createNode();
    list();
    network.run(95_000);
    list({ incarnation: 3 });
    expect([name.isWaiting, name.holder?.incarnation]).toEqual([false, 3]);
    const askedMs = network.nowMs;
    network.run(10_000);
    expect(exchanges.atMs.at(-1)).toBe(askedMs + 10_000);
  });

  test("asks no more after it has withdrawn its claim", () => {
    const { exchanges, list, name, network } = createNode();
    list();
    expect(name.withdraw()).toBe(true);
    network.run(10_000);
    expect(exchanges.atMs).toEqual([]);
  });

  test("without other members, takes the name of a dead node at once", () => {
    const { exchanges, list, name, network, sent } = createNode();
    exchanges.hasPeer = false;
    list({ state: "dead" });
    network.run(1_000);
    expect([name.holder, sent]).toEqual([undefined, []]);
  });
});

describe("a node that finds no process at the address of its predecessor", () => {
  function takeOver() {
    const node = createNode();
    const predecessor = memberAt("self", { address: refusing, incarnation: 4 });
    node.list(predecessor);
    node.gossip();
    node.name.receiveConflict(predecessor);
    node.network.run(500);
    const [leave] = node.queued;
    return { ...node, leave: leave! };
  }

  test("announces that node's leave, then itself, and after a second itself again", () => {
    const { gossip, leave, log, name, network } = takeOver();
    expect([gossip(), leave.key, name.holder]).toEqual([["dead self 4"], "predecessor of self", undefined]);
    expect(log().at(-1)).toBe("INFO Taking over the name self from 10.0.0.3:7946, where no process listens");
    leave.finished?.();
    expect(gossip()).toEqual(["alive self 6"]);
    network.run(1_000);
    expect(gossip()).toEqual(["alive self 6"]);
  });

  test("does not announce itself after a stop or a leave", () => {
    const [stopped, left, late] = [takeOver(), takeOver(), takeOver()];
    stopped.name.stop();
    late.leave.finished?.();
    for (const { membership } of [left, late]) membership.leave(() => undefined);
    for (const { gossip, leave, network } of [stopped, left, late]) {
      gossip();
      leave.finished?.();
      network.run(2_000);
      expect(gossip()).toEqual([]);
    }
  });
});

describe("a node that moves", () => {
  const to = { address: "10.0.0.9", port: 7946 };

  test.each([
    [true, true],
    [false, false],
  ])("with nameTakeover %s announces the leave of its former self, and waits: %s", (nameTakeover, waits) => {
    const { add, gossip, list, log, name } = createNode({ nameTakeover });
    list(own);
    add("a");
    gossip();
    name.move(to);
    expect([gossip(), name.isWaiting, log()]).toEqual([["dead self 1"], waits, []]);
  });

  test("announces nothing if it is alone, or if another node has the name", () => {
    const [alone, unlisted] = [createNode(), createNode()];
    unlisted.list();
    unlisted.add("a");
    for (const { gossip, name } of [alone, unlisted]) {
      gossip();
      name.move(to);
      expect(gossip()).toEqual([]);
    }
  });

  test("announces a second move, although the members still list its first address", () => {
    const { add, gossip, list, name } = createNode();
    add("a");
    name.move(to);
    list(own);
    gossip();
    name.move({ ...to, port: 1 });
    expect(gossip()).toEqual(["dead self 2"]);
  });

  test("gives its suspects their time again", () => {
    const { add, membership, name, suspect } = createNode();
    add("a");
    suspect("a");
    name.move(to);
    expect([...membership.suspicions.find("a")!.accusers].map((one) => one.name)).toEqual(["self"]);
  });

  test.each([
    ["its former self", {}, ["dead self 1"]],
    ["a newer node at its former address", { incarnation: 2 }, []],
    ["an older node elsewhere", { port: 1 }, []],
  ])("ends %s without asking: %j", (_, changes, expected) => {
    const { gossip, name } = createNode();
    name.move(to);
    name.receiveConflict({ ...own, ...changes });
    expect(gossip()).toEqual(expected);
  });

  test("remembers its last eight addresses", () => {
    const { gossip, name } = createNode();
    for (let port = 1; port <= 9; port++) name.move({ ...to, port });
    name.receiveConflict(own);
    name.receiveConflict(memberAt("self", { ...to, port: 1, incarnation: 2 }));
    expect(gossip()).toEqual(["dead self 2"]);
  });
});
