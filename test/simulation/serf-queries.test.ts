import { describe, expect, test } from "vitest";
import { utf8Decode, utf8Encode } from "../../src/base/bytes.ts";
import { SerfError } from "../../src/base/errors.ts";
import type { QueryEvent } from "../../src/serf/events/events.ts";
import { encodeSerfMessage } from "../../src/serf/messages.ts";
import type { SerfOptions } from "../../src/serf/options.ts";
import type { QueryParams } from "../../src/serf/queries/open-queries.ts";
import { SerfCluster, type SimulatedNode } from "../support/fakes/serf-cluster.ts";

const noPayload = new Uint8Array(0);

/** What came of a query: "ack a", "a: text", "ended complete", each with its time. */
interface Asked {
  readonly lines: string[];
  readonly stop: () => void;
  readonly timeoutMs: number;
  endedAfterMs: number | undefined;
}

function ask(cluster: SerfCluster, node: SimulatedNode, name: string, params: QueryParams = {}): Asked {
  const begunMs = cluster.network.nowMs;
  const lines: string[] = [];
  const asked: Asked = { lines, stop: () => sent.stop(), timeoutMs: 0, endedAfterMs: undefined };
  const sent = node.serf.query(name, utf8Encode("?"), params, {
    acked: (from) => void lines.push(`ack ${from}`),
    responded: (from, payload) => void lines.push(`${from}: ${utf8Decode(payload)}`),
    ended: (reason) => {
      lines.push(`ended ${reason}`);
      asked.endedAfterMs = cluster.network.nowMs - begunMs;
    },
  });
  return Object.assign(asked, { timeoutMs: sent.timeoutMs });
}

/** Has the node answer every query with what the function says; nothing for undefined. */
function answer(node: SimulatedNode, text: (query: QueryEvent) => string | undefined): void {
  const push = node.events.push.bind(node.events);
  node.events.push = (...events) => {
    for (const event of events) {
      const reply = event.kind === "query" ? text(event) : undefined;
      if (event.kind === "query" && reply !== undefined) event.respond(utf8Encode(reply));
    }
    return push(...events);
  };
}

function answering(cluster: SerfCluster, count: number, options: Partial<SerfOptions> = {}): SimulatedNode[] {
  const nodes = cluster.startJoined(count, options);
  for (const node of nodes) answer(node, () => node.name);
  return nodes;
}

function queriesOf(node: SimulatedNode): QueryEvent[] {
  return node.events.filter((event) => event.kind === "query");
}

describe("queries", () => {
  test.each([1, 2, 5, 12])(
    "a query is delivered once to each of %i nodes, and ends when all have acked and responded",
    (count) => {
      const cluster = new SerfCluster(count);
      const nodes = answering(cluster, count);
      const asked = ask(cluster, nodes.at(-1)!, "load", { requestAck: true });
      expect(asked.lines).toEqual([]);
      cluster.network.run(30_000);
      const names = nodes.map(({ name }) => name);
      expect(asked.lines.slice(0, -1).toSorted()).toEqual(
        [...names.map((name) => `ack ${name}`), ...names.map((name) => `${name}: ${name}`)].toSorted(),
      );
      expect(asked.lines.at(-1)).toBe("ended complete");
      expect(asked.endedAfterMs).toBeLessThan(asked.timeoutMs);
      for (const node of nodes)
        expect(queriesOf(node)).toMatchObject([{ name: "load", lamportTime: 1, sourceNode: nodes.at(-1)!.name }]);
    },
  );

  test("a query times out after 3.2 s by default in a small cluster if a member does not respond", () => {
    const cluster = new SerfCluster(1);
    const [a, b, c] = cluster.startJoined(3);
    answer(b!, () => "b");
    const asked = ask(cluster, a!, "load");
    expect(asked.timeoutMs).toBe(3200);
    cluster.network.run(10_000);
    expect(asked.lines).toEqual([`${b!.name}: b`, "ended timeout"]);
    expect(asked.endedAfterMs).toBe(3200);
    expect(queriesOf(c!)).toHaveLength(1);
  });

  test("a query runs until its timeout if endQueriesEarly is off", () => {
    const cluster = new SerfCluster(1);
    const nodes = answering(cluster, 3, { endQueriesEarly: false });
    const asked = ask(cluster, nodes[0]!, "load", { timeoutMs: 1500 });
    cluster.network.run(10_000);
    expect(asked.lines.at(-1)).toBe("ended timeout");
    expect(asked.endedAfterMs).toBe(1500);
  });

  test("a filtered query is delivered only to matching members, and waits only for them", () => {
    const cluster = new SerfCluster(4);
    const first = cluster.start("a", { tags: { role: "web" } });
    const others = [
      cluster.start("b", { tags: { role: "web" } }),
      cluster.start("c", { tags: { role: "db" } }),
      cluster.start("d"),
    ];
    for (const node of others) cluster.join(node, first);
    cluster.network.run(5000);
    for (const node of [first, ...others]) answer(node, () => "yes");
    const byTag = ask(cluster, first, "load", { filterTags: { role: "^w" }, requestAck: true });
    const byName = ask(cluster, first, "load", { filterNodes: ["c"], requestAck: true });
    const byNobody = ask(cluster, first, "load", { filterNodes: ["stranger"], requestAck: true });
    cluster.network.run(20_000);
    expect(byTag.lines.toSorted()).toEqual(["a: yes", "ack a", "ack b", "b: yes", "ended complete"]);
    expect(byName.lines.toSorted()).toEqual(["ack c", "c: yes", "ended complete"]);
    expect(byNobody.lines).toEqual(["ended timeout"]);
    expect(queriesOf(others[2]!)).toEqual([]);
  });

  test("a query with an invalid tag filter gets no response, and its receiver logs a warning", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = answering(cluster, 2);
    const asked = ask(cluster, a!, "load", { filterTags: { role: "(" }, requestAck: true });
    cluster.network.run(20_000);
    expect(asked.lines).toEqual(["ended timeout"]);
    const said = b!.host.logger.lines.filter(({ message }) => message.includes("failed to compile filter regex (()"));
    expect(said).toMatchObject([{ level: "WARN" }]);
  });

  test("a relayed query response arrives even if all direct packets from the responder are lost", () => {
    const cluster = new SerfCluster(3);
    const nodes = answering(cluster, 5);
    const [a, b] = nodes;
    cluster.network.cut([b!.host], [a!.host]);
    const asked = ask(cluster, a!, "load", { requestAck: true, relayFactor: 3 });
    const plain = ask(cluster, a!, "load", { requestAck: true });
    cluster.network.run(10_000);
    expect(asked.lines).toContain(`${b!.name}: ${b!.name}`);
    expect(asked.lines.filter((line) => line === `ack ${b!.name}`)).toHaveLength(1);
    expect(asked.lines.at(-1)).toBe("ended complete");
    expect(plain.lines).not.toContain(`ack ${b!.name}`);
    expect(plain.lines.at(-1)).toBe("ended timeout");
  });

  test("relayed copies of a query response count once, and late copies are not logged", () => {
    const cluster = new SerfCluster(3);
    const nodes = answering(cluster, 5);
    const asked = ask(cluster, nodes[0]!, "load", { relayFactor: 4 });
    cluster.network.run(20_000);
    expect(asked.lines).toHaveLength(6);
    expect(nodes[0]!.host.metrics.counters.get("serf.query_responses")).toBe(5);
    expect(nodes[0]!.host.logger.lines.filter(({ message }) => message.includes("non-running"))).toEqual([]);
  });

  test("a stopped query reports no more responses", () => {
    const cluster = new SerfCluster(3);
    const nodes = answering(cluster, 3);
    const asked = ask(cluster, nodes[0]!, "load");
    asked.stop();
    asked.stop();
    cluster.network.run(20_000);
    expect(asked.lines).toEqual(["ended stopped"]);
  });

  test("a query ends when its node shuts down", () => {
    const cluster = new SerfCluster(3);
    const [a] = cluster.startJoined(2);
    const asked = ask(cluster, a!, "load");
    a!.serf.shutdown();
    expect(asked.lines).toEqual(["ended stopped"]);
    expect(() => ask(cluster, a!, "load")).toThrow(expect.objectContaining({ code: "NOT_RUNNING" }));
  });

  test("a _serf_ping query ends with the last ack, and is not delivered as an event", () => {
    const cluster = new SerfCluster(3);
    const nodes = cluster.startJoined(4);
    const asked = ask(cluster, nodes[0]!, "_serf_ping", { requestAck: true });
    cluster.network.run(20_000);
    expect(asked.lines).toHaveLength(5);
    expect(asked.lines.at(-1)).toBe("ended complete");
    expect(nodes.flatMap(queriesOf)).toEqual([]);
  });

  test("an unknown internal query is logged", () => {
    const cluster = new SerfCluster(3);
    const [a] = cluster.startJoined(1);
    ask(cluster, a!, "_serf_dance");
    expect(a!.host.logger.lines.map(({ message }) => message)).toContain("serf: Unhandled internal query 'dance'");
  });

  test("a query does not wait for a member that has left", () => {
    const cluster = new SerfCluster(3);
    const nodes = answering(cluster, 4);
    cluster.settle((done) => nodes[3]!.serf.leave(() => done(undefined)));
    cluster.network.run(5000);
    const asked = ask(cluster, nodes[0]!, "load");
    cluster.network.run(20_000);
    expect(asked.lines).toHaveLength(4);
    expect(asked.lines.at(-1)).toBe("ended complete");
  });
});

/** Packets that `node` sent to ask members again. */
function repeatsOf(node: SimulatedNode): number {
  return node.host.metrics.counters.get("serf.query_repeats") ?? 0;
}

describe("queries under packet loss", () => {
  test("a query is resent to recover a lost ack and response, but is delivered only once", () => {
    const cluster = new SerfCluster(1);
    const nodes = answering(cluster, 5);
    const [a, b] = nodes;
    cluster.network.cut([b!.host], [a!.host]);
    const asked = ask(cluster, a!, "load", { requestAck: true });
    cluster.network.run(600);
    expect(asked.lines).toHaveLength(8);
    cluster.network.heal();
    cluster.network.run(600);
    expect(asked.lines.slice(8).toSorted()).toEqual([`ack ${b!.name}`, "ended complete", `${b!.name}: ${b!.name}`]);
    expect(queriesOf(b!)).toHaveLength(1);
    expect(repeatsOf(a!)).toBe(1);
  });

  test("a resent query reaches a member that gossip missed", () => {
    const cluster = new SerfCluster(1);
    const nodes = answering(cluster, 4);
    const [a, b, ...others] = nodes;
    cluster.network.cut(
      [a!, ...others].map(({ host }) => host),
      [b!.host],
    );
    const asked = ask(cluster, a!, "load", { timeoutMs: 8_000 });
    cluster.network.run(1_900);
    expect(queriesOf(b!)).toEqual([]);
    cluster.network.heal();
    cluster.network.run(200);
    expect(asked.lines.at(-1)).toBe("ended complete");
    expect(queriesOf(b!)).toHaveLength(1);
  });

  test("all 50 nodes ack and answer 20 concurrent queries at 5 % packet loss", () => {
    const cluster = new SerfCluster(1);
    const nodes = answering(cluster, 50);
    cluster.network.setConditions({ loss: 0.05 });
    const askers = nodes.slice(0, 20);
    const queries = askers.map((asker) => ask(cluster, asker, "load", { requestAck: true }));
    cluster.network.runUntil(() => queries.every(({ endedAfterMs }) => endedAfterMs !== undefined), 20_000);
    for (const { lines } of queries) {
      expect(lines).toHaveLength(101);
      expect(lines.at(-1)).toBe("ended complete");
    }
    const repeats = askers.map(repeatsOf);
    expect(Math.max(...repeats)).toBeGreaterThan(0);
    expect(Math.max(...repeats)).toBeLessThan(25);
    for (const node of nodes) expect(queriesOf(node)).toHaveLength(20);
  });

  test("a query that is too large for a packet is also resent after a lost ack", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = answering(cluster, 4, { queryBytesMax: 9_000 });
    cluster.network.cut([b!.host], [a!.host]);
    const lines: string[] = [];
    const acked = (from: string) => void lines.push(from);
    a!.serf.query("load", new Uint8Array(8_000), { requestAck: true }, { acked });
    cluster.network.run(600);
    expect(lines).toHaveLength(3);
    cluster.network.heal();
    cluster.network.run(1_000);
    expect(lines).toHaveLength(4);
    expect(queriesOf(b!)).toHaveLength(1);
  });
});

describe("queries that are not resent", () => {
  test("a query is not resent once all members have acked, even if none responds", () => {
    const cluster = new SerfCluster(1);
    const [a] = cluster.startJoined(5);
    const asked = ask(cluster, a!, "load", { requestAck: true });
    cluster.network.run(10_000);
    expect(asked.lines).toHaveLength(6);
    expect(repeatsOf(a!)).toBe(0);
  });

  test("a query is not resent for missing responses if half of the members do not respond", () => {
    const cluster = new SerfCluster(1);
    const nodes = cluster.startJoined(8);
    for (const node of nodes.slice(0, 4)) answer(node, () => "yes");
    ask(cluster, nodes[0]!, "load", { requestAck: true });
    cluster.network.run(10_000);
    expect(repeatsOf(nodes[0]!)).toBe(0);
  });

  test("a stopped query is not resent", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = answering(cluster, 3);
    cluster.network.cut([b!.host], [a!.host]);
    const asked = ask(cluster, a!, "load", { requestAck: true });
    cluster.network.run(500);
    asked.stop();
    cluster.network.run(10_000);
    expect(repeatsOf(a!)).toBe(0);
  });
});

describe("invalid queries and responses", () => {
  const codeOf = (attempt: () => unknown): string => {
    try {
      attempt();
      return "nothing thrown";
    } catch (error) {
      return error instanceof SerfError ? `${error.code}: ${error.message}` : String(error);
    }
  };

  test("an invalid or unsupported query is refused with the error message of HashiCorp Serf", () => {
    const cluster = new SerfCluster(1);
    const node = cluster.start("a");
    const query = (name: string, params: QueryParams = {}) => node.serf.query(name, noPayload, params, {});
    expect(codeOf(() => query("x".repeat(1100)))).toBe("QUERY_TOO_LARGE: query exceeds limit of 1024 bytes");
    expect(codeOf(() => query("x", { relayFactor: 256 }))).toBe(
      "INVALID_OPTION: Relay factor must be between 0 and 255",
    );
    const old = cluster.start("old", { protocolVersion: 3 });
    expect(codeOf(() => old.serf.query("x", noPayload, {}, {}))).toBe("NOT_SUPPORTED: Feature not supported");
  });

  test("a query response is refused if it is too large, a duplicate, or past the deadline", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2);
    const asked = ask(cluster, a!, "load", { timeoutMs: 1000 });
    cluster.expectSoon(() => queriesOf(b!).length > 0, "the query arrives");
    const [query] = queriesOf(b!);
    expect(codeOf(() => query!.respond(new Uint8Array(1024)))).toBe(
      "RESPONSE_TOO_LARGE: response exceeds limit of 1024 bytes",
    );
    query!.respond(utf8Encode("one"));
    expect(codeOf(() => query!.respond(utf8Encode("two")))).toBe("QUERY_CLOSED: response already sent");
    cluster.network.run(2000);
    expect(asked.lines).toEqual([`${b!.name}: one`, "ended timeout"]);
    expect(codeOf(() => queriesOf(a!)[0]!.respond(utf8Encode("late")))).toBe(
      "QUERY_CLOSED: response is past the deadline",
    );
  });

  test("a query response that is too large only with the relay header throws, but is sent directly", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(3);
    const asked = ask(cluster, a!, "load", { relayFactor: 1 });
    cluster.expectSoon(() => queriesOf(b!).length > 0, "the query arrives");
    expect(codeOf(() => queriesOf(b!)[0]!.respond(new Uint8Array(960)))).toBe(
      "RESPONSE_TOO_LARGE: relayed response exceeds limit of 1024 bytes",
    );
    cluster.network.run(1000);
    expect(asked.lines).toHaveLength(1);
  });

  test("query responses with a wrong query ID are ignored, and logged once", () => {
    const cluster = new SerfCluster(1);
    const [a, b] = cluster.startJoined(2);
    const asked = ask(cluster, a!, "load");
    const forge = (id: number, from: string): void => {
      const response = { kind: "query-response", lamportTime: 1, id, from, flags: 0, payload: noPayload } as const;
      b!.serf.memberlist.sendBestEffort({ address: "10.0.0.1", port: 7946 }, encodeSerfMessage(response));
    };
    for (let id = 0; id < 50; id++) forge(id, "b");
    cluster.network.run(10_000);
    expect(asked.lines).toEqual(["ended timeout"]);
    expect(a!.host.logger.lines.filter(({ message }) => message.includes("non-running query"))).toHaveLength(1);
  });
});

test("two nodes that each send 700 queries at once get all answers", () => {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(3);
  for (const node of nodes) answer(node, () => "yes");
  const asked = nodes.slice(0, 2).flatMap((node) => Array.from({ length: 700 }, () => ask(cluster, node, "q")));
  cluster.expectSoon(() => asked.every(({ endedAfterMs }) => endedAfterMs !== undefined), "all queries end");
  expect(asked.flatMap(({ lines }) => lines.filter((line) => line.endsWith("yes"))).length).toBe(4200);
});

test.each(["eager", "timer"] as const)("a query completes even if the gossip interval is 0 (%s)", (dissemination) => {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(3, { memberlist: { gossipIntervalMs: 0, dissemination } });
  for (const node of nodes) answer(node, () => "yes");
  const asked = ask(cluster, nodes[0]!, "q");
  cluster.expectSoon(() => asked.endedAfterMs !== undefined, "the query ends");
  expect(asked.lines.at(-1)).toBe("ended complete");
});
