import { describe, expect, test } from "vitest";
import { hexDecode, utf8Decode, utf8Encode } from "../../src/base/bytes.ts";
import { SerfCluster, type SimulatedNode, told } from "../support/fakes/serf-cluster.ts";

const noPayload = new Uint8Array(0);

function userEvents(node: SimulatedNode): string[] {
  return node.events.flatMap((event) =>
    event.kind === "user" ? [`${event.lamportTime} ${event.name} ${utf8Decode(event.payload)}`.trim()] : [],
  );
}

describe("user events", () => {
  test.each([2, 5, 10])("a user event reaches each of %i nodes exactly once", (count) => {
    const cluster = new SerfCluster(count);
    const nodes = cluster.startJoined(count);
    nodes[count - 1]!.serf.userEvent("deploy", utf8Encode("v1"), true);
    cluster.network.run(120_000);
    for (const node of nodes) expect(userEvents(node)).toEqual(["1 deploy v1"]);
  });

  test("user events reach every member exactly once although a third of all packets is lost", () => {
    const cluster = new SerfCluster(7);
    const nodes = cluster.startJoined(8);
    cluster.network.setLoss(0.33);
    for (let index = 0; index < 10; index++) nodes[index % 8]!.serf.userEvent(`event-${index}`, noPayload, false);
    cluster.network.run(120_000);
    for (const node of nodes) expect(new Set(userEvents(node)).size).toBe(10);
    for (const node of nodes) expect(userEvents(node)).toHaveLength(10);
  });

  test("a user event that is too large for a packet reaches the other member", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2, { userEventBytesMax: 9216 });
    a!.serf.userEvent("large", new Uint8Array(5000), false);
    cluster.expectSoon(() => told(b!).includes("user large"), "the event arrives", 120_000);
  });

  test("an event listener can send a user event", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2);
    const push = b!.events.push.bind(b!.events);
    b!.events.push = (...events) => {
      for (const event of events)
        if (event.kind === "user" && event.name === "ask") b!.serf.userEvent("answer", noPayload, false);
      return push(...events);
    };
    a!.serf.userEvent("ask", noPayload, false);
    cluster.expectSoon(() => told(a!).includes("user answer"), "the answer arrives");
  });

  test("a user event from before a join is delivered only if the join asks for replay", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(2);
    nodes[0]!.serf.userEvent("before", noPayload, true);
    cluster.network.run(5000);
    const curious = cluster.start("curious");
    cluster.join(curious, nodes[0]!, true);
    const indifferent = cluster.start("indifferent");
    cluster.join(indifferent, nodes[0]!, false);
    nodes[1]!.serf.userEvent("after", noPayload, true);
    cluster.network.run(120_000);
    expect(userEvents(curious)).toEqual(["1 before", "2 after"]);
    expect(userEvents(indifferent)).toEqual(["2 after"]);
  });

  test("a node that joins with replay gets 512 of 600 earlier events, in Lamport order", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(2);
    for (let index = 1; index <= 600; index++) {
      nodes[0]!.serf.userEvent(`event-${index}`, noPayload, true);
      cluster.network.run(50);
    }
    for (const snapshotPath of ["", "snapshot"]) {
      const late = cluster.start(`late ${snapshotPath}`, { snapshotPath });
      cluster.join(late, nodes[0]!, true);
      cluster.network.run(120_000);
      const times = late.events.flatMap((event) => (event.kind === "user" ? [event.lamportTime] : []));
      expect(times).toHaveLength(512);
      expect(times).toEqual(times.toSorted((a, b) => a - b));
    }
  });

  test("user events are delayed and coalesced if coalescing is on, unless their sender opts out", () => {
    const cluster = new SerfCluster(1);
    const timing = { userCoalescePeriodMs: 3000, userQuiescentPeriodMs: 1000 };
    const [a, b] = cluster.startJoined(2, timing);
    for (const version of ["v1", "v2", "v3"]) a!.serf.userEvent("deploy", utf8Encode(version), true);
    a!.serf.userEvent("alarm", noPayload, false);
    a!.serf.userEvent("alarm", noPayload, false);
    a!.serf.userEvent("deploy", utf8Encode("v4"), true);
    a!.serf.userEvent("deploy", utf8Encode("v5"), true);
    const before = ["3 deploy v3", "4 alarm", "5 alarm"];
    expect(userEvents(a!)).toEqual(before);
    cluster.network.run(900);
    expect(userEvents(a!)).toEqual(before);
    cluster.network.run(10_000);
    expect(userEvents(a!)).toEqual([...before, "7 deploy v5"]);
    expect(userEvents(b!).at(-1)).toBe("7 deploy v5");
  });

  test("events that are held for coalescing are delivered when the node shuts down", () => {
    const cluster = new SerfCluster(1);
    const timing = { userCoalescePeriodMs: 3000, userQuiescentPeriodMs: 1000 };
    const a = cluster.start("a", { ...timing, coalescePeriodMs: 3000, quiescentPeriodMs: 1000 });
    a.serf.userEvent("deploy", noPayload, true);
    expect(told(a)).toEqual([]);
    a.serf.shutdown();
    expect(told(a)).toEqual(["user deploy", "member-join a"]);
  });
});

describe("messages from other nodes", () => {
  const relayTo = (address: string) =>
    `0982a8446573744164647283a24950a4${address}a4506f7274cd1f0aa45a6f6e65a0a8446573744e616d65a3647374`;
  const response = "0585a5466c61677300a446726f6da162a2494401a54c54696d6507a75061796c6f6164c0";
  const query = (flags: string) => `0484a5466c616773${flags}a24944ce0001e240a54c54696d6504a44e616d65a46c6f6164`;
  const send = (to: SimulatedNode, from: SimulatedNode, hex: string) =>
    from.serf.memberlist.sendBestEffort(to.host, hexDecode(hex)!);

  test("a relay message is forwarded to its destination, and not delivered on the relaying node", () => {
    const cluster = new SerfCluster(1);
    const [a, b, c] = cluster.startJoined(3, { memberlist: { dissemination: "timer" } });
    send(b!, a!, relayTo("0a000003") + response);
    cluster.network.run(10);
    // No node has asked, so the one that gets the response logs it.
    const hasGotIt = ({ host }: SimulatedNode) =>
      host.logger.lines.some(({ message }) => message.includes("non-running"));
    expect([hasGotIt(b!), hasGotIt(c!)]).toEqual([false, true]);
  });

  test("a query from another node is gossiped on, and each node handles it once", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(4);
    send(nodes[1]!, nodes[0]!, query("00"));
    cluster.network.run(30_000);
    for (const { serf, host } of nodes) {
      expect(host.metrics.counters.get("serf.queries.load")).toBe(1);
      expect(serf.stats()).toMatchObject({ query_time: "5", query_queue: "0" });
    }
  });

  test("a query with the no-broadcast flag is not gossiped on", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(4);
    send(nodes[1]!, nodes[0]!, query("02"));
    cluster.network.run(10_000);
    expect(nodes.map(({ host }) => host.metrics.counters.get("serf.queries.load"))).toEqual([
      undefined,
      1,
      undefined,
      undefined,
    ]);
  });

  test("unreadable messages are counted, and a repeated unknown message type is logged once", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2);
    for (let index = 0; index < 10; index++) {
      send(b!, a!, "c8");
      send(b!, a!, "0381a54c54696d65");
      send(b!, a!, "0503");
    }
    cluster.network.run(10);
    const lines = b!.host.logger.lines.filter(({ message }) =>
      message.startsWith("serf: Received message of unknown type"),
    );
    expect(lines.map(({ level, message }) => `${level} ${message}`)).toEqual([
      "WARN serf: Received message of unknown type: 200",
    ]);
    expect(b!.host.metrics.counters.get("serf.rejected.unknown-kind")).toBe(10);
    expect(b!.host.metrics.counters.get("serf.rejected.truncated")).toBe(10);
  });
});

describe("the broadcast queues", () => {
  test("a broadcast queue that grows too deep causes a warning and is cut to queueDepthMax", () => {
    const cluster = new SerfCluster(1);
    const [a] = cluster.startJoined(2, {
      queueDepthWarning: 10,
      queueDepthMax: 20,
      queueCheckIntervalMs: 1000,
      memberlist: { dissemination: "timer" },
    });
    cluster.network.run(5000);
    for (let index = 0; index < 60; index++) a!.serf.userEvent(`event-${index}`, noPayload, false);
    cluster.network.run(5);
    expect(a!.serf.stats()["event_queue"]).toBe("60");
    cluster.network.run(1000);
    const lines = a!.host.logger.lines.filter(({ message }) => message.includes("Event queue"));
    expect(lines[0]?.message).toMatch(/^serf: Event queue depth: \d\d$/);
    expect(lines[1]?.message).toMatch(/^serf: Event queue depth \(\d\d\) exceeds limit \(20\), dropping messages!$/);
    expect(Number(a!.serf.stats()["event_queue"])).toBeLessThanOrEqual(20);
    expect(a!.host.metrics.samples.get("serf.queue.Intent")?.count).toBeGreaterThan(0);
  });

  test("queueDepthMin overrides queueDepthMax as the limit of a broadcast queue", () => {
    const cluster = new SerfCluster(1);
    const [a] = cluster.startJoined(2, {
      queueDepthMin: 50,
      queueDepthMax: 1,
      queueCheckIntervalMs: 100,
      memberlist: { dissemination: "timer" },
    });
    for (let index = 0; index < 64; index++) a!.serf.userEvent(`event-${index}`, noPayload, false);
    cluster.network.run(100);
    const lines = a!.host.logger.lines.filter(({ message }) => message.includes("exceeds limit (50)"));
    expect(lines).toHaveLength(1);
  });
});

describe("node names", () => {
  test("with validateNodeNames, a node rejects invalid names for itself and for other members", () => {
    const cluster = new SerfCluster(1);
    expect(() => cluster.start("bad name", { validateNodeNames: true })).toThrow(
      expect.objectContaining({ code: "INVALID_OPTION" }),
    );
    expect(() => cluster.start("")).toThrow(expect.objectContaining({ code: "INVALID_OPTION" }));
    const strict = cluster.start("strict.example-1", { validateNodeNames: true });
    const loose = cluster.start("loose name");
    loose.serf.join([strict.host.address], true, () => undefined);
    cluster.network.run(30_000);
    expect(strict.serf.members()).toHaveLength(1);
  });

  test("a name conflict is logged once by a member and once by the conflicting node", () => {
    const cluster = new SerfCluster(1);
    const [a] = cluster.startJoined(2);
    const twin = cluster.start("node-2", { resolveNameConflicts: false });
    twin.serf.join([a!.host.address], true, () => undefined);
    cluster.network.run(50_000);
    const lines = (node: SimulatedNode) => node.host.logger.lines.map(({ level, message }) => `${level} ${message}`);
    expect(lines(a!)).toContain(
      `WARN serf: Name conflict for 'node-2' both 10.0.0.2:7946 and ${twin.host.address}:7946 are claiming`,
    );
    expect(lines(twin)).toContain(
      "ERR serf: Node name conflicts with another node at 10.0.0.2:7946. Names must be unique! (Resolution enabled: false)",
    );
    for (const node of [a!, twin]) expect(lines(node).filter((line) => /serf: .*conflict/i.test(line))).toHaveLength(1);
  });
});
