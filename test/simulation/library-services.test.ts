/** `provide` and `service` of the library, in a test cluster. */

import { describe, expect, test, vi } from "vitest";
import { createLogger, createSerf, type ProvideOptions, type SerfNode, type Service } from "../../src/index.ts";
import { createFakeNode } from "../../src/testing/index.ts";
import { outcome, setUp, times } from "./call-cluster.ts";

/** The node a uses the service "users". Each further node provides it, and answers "who" with its name. */
async function setUpUsers(...options: readonly Partial<ProvideOptions>[]) {
  const world = await setUp(1 + options.length);
  const provide = (node: SerfNode, index: number) => {
    node.serve("who", () => node.localMember.name);
    return node.provide({ name: "users", ...options[index] });
  };
  const provided = await Promise.all(world.cluster.nodes.slice(1).map(provide));
  await world.cluster.advance(2_000);
  return { ...world, c: world.cluster.nodes[2]!, provided, users: world.a.service("users") };
}

const memberlist = { keys: [new Uint8Array(16)] };
const nodesOf = (service: Service) => service.instances().map(({ node }) => node);
const count = (all: readonly string[], wanted: string) => all.filter((one) => one === wanted).length;

async function inTurn(length: number, call: () => Promise<unknown>): Promise<string[]> {
  const outcomes: string[] = [];
  while (outcomes.length < length) outcomes.push(await outcome(call()));
  return outcomes;
}

describe("providing", () => {
  test("a service with a port has the tag that released agents read, and one without has none", async () => {
    const { a } = await setUpUsers({ port: 9000, check: () => true }, {});
    expect(a.member("b")?.tags).toEqual({ "svc.users": "9000:up" });
    expect(Object.keys(a.member("n2")!.tags)).toEqual(["serf.instances"]);
    expect(await a.fetchServices()).toMatchObject([{ port: 9000 }, { port: 0, available: true }]);
  });

  test("the option services announces instances, and the node drains them", async () => {
    const { cluster, a } = await setUp(1);
    const services = [{ name: "api", port: 9000, check: { http: "/health" } }, { name: "jobs" }];
    const node = await cluster.createSerf({ join: cluster.addresses, memberlist, services, servedCallsMax: 50 });
    await Promise.all([a.service("api").ready(), a.service("JOBS").ready()]);
    await node.drain();
    expect([a.services(), node.tags]).toEqual([[], {}]);
  });

  test.each([
    ["throws", () => JSON.parse("no database"), "no database"],
    ["rejects", () => Promise.reject(new Error("no database")), "no database"],
    [
      "rejects without a message",
      () => Promise.reject(new AggregateError([new Error("refused")])),
      "users failed: refused",
    ],
    ["rejects with a cause", () => Promise.reject(new Error("fetch failed", { cause: "refused" })), "failed: refused"],
    ["returns false", async () => false, "returned false"],
    ["returns the response of an error", () => new Response(null, { status: 500 }), "HTTP 500"],
    ["hangs", () => new Promise(() => {}), "no result within 3s"],
  ])("an instance is down while its check %s, and the log says why", async (_, fail, reason) => {
    const lines: string[] = [];
    const { cluster, a, b } = await setUp(2, { logger: createLogger("WARN", (_level, line) => lines.push(line)) });
    let check = (): unknown => undefined;
    await b.provide({ name: "users", check: () => check() });
    await a.service("users").ready();
    check = fail;
    await cluster.until(() => a.services()[0]?.health === "down");
    expect(lines[0]).toContain(reason);
    expect(lines.at(-1)).toContain("users is down");
    check = () => 0;
    await a.service("users").ready();
  });

  test("a drained instance is out of all pools, and calls in both directions still work", async () => {
    const { a, b, users, provided } = await setUpUsers({}, {});
    a.serve("who", () => "a");
    await b.provide({ name: "jobs" });
    await provided[0]!.drain();
    expect([nodesOf(users), nodesOf(a.service("jobs"))]).toEqual([["n2"], ["b"]]);
    const calls = [a.call("b", "who"), b.call("a", "who"), b.service("users").call("who")];
    expect(await Promise.all(calls.map(outcome))).toEqual(["b", "a", "n2"]);
  });

  test.each([
    [0, 3, []],
    [8, 8, []],
    [99, 30, ["serf: the drain ends, although program on a still routes to ENDPOINT"]],
  ])("if a reader routes to an instance for %i s, its drain takes %i s", async (routedS, takesS, warnings) => {
    const lines: string[] = [];
    const { cluster, a, b } = await setUp(2, { logger: createLogger("WARN", (_level, line) => lines.push(line)) });
    const provided = await b.provide({ name: "users", port: 9000 });
    await a.service("users").ready();
    const endpoint = `${b.localMember.address}:9000`;
    const beganMs = cluster.network.nowMs;
    const seconds = () => (cluster.network.nowMs - beganMs) / 1_000;
    // Requests under way do not count, because the program finishes them itself.
    const route = () => ({
      pool: "users",
      service: "users",
      endpoint,
      state: seconds() < routedS ? "routed" : "out",
      requests: 1,
    });
    Object.assign(a.service("users"), { routesTo: () => [route()] });
    await provided.drain();
    expect([Math.floor(seconds()), lines]).toEqual([
      takesS,
      warnings.map((line) => line.replace("ENDPOINT", endpoint)),
    ]);
  });

  test("a drained instance can be provided again, and its former handle does not remove it", async () => {
    const { b, users, provided } = await setUpUsers({});
    await provided[0]!.drain();
    await b.provide({ name: "users" });
    await provided[0]!.drain();
    await users.ready();
    expect(nodesOf(users)).toEqual(["b"]);
  });

  test("a shutdown ends checks, drains and waits", async () => {
    const check = vi.fn();
    const { cluster, b, provided } = await setUpUsers({});
    await b.provide({ name: "jobs", check });
    const waits = [provided[0]!.drain(), b.service("none").ready()].map(outcome);
    await b.shutdown();
    check.mockClear();
    waits.push(...[b.drain(), b.provide({ name: "late" }), b.service("users").call("who")].map(outcome));
    expect(await Promise.all(waits)).toEqual(["undefined", "NOT_RUNNING", "undefined", "NOT_RUNNING", "NOT_RUNNING"]);
    await cluster.advance(20_000);
    expect(check).not.toHaveBeenCalled();
  });

  test("changes of tags keep the instances, and tags that are passed back do not outlast a drain", async () => {
    const { b } = await setUpUsers({ port: 9000, id: "blue" });
    await b.setTags({ role: "web" });
    await expect(b.updateTags({ long: "x".repeat(480) })).rejects.toMatchObject({ code: "TAGS_TOO_LARGE" });
    expect(b.tags).toMatchObject({ role: "web", "svc.users": "9000" });
    await b.setTags({ ...b.tags, zone: "eu" });
    await b.updateTags({ "serf.maint": "" });
    await b.updateTags({}, ["serf.maint"]);
    await b.drain();
    expect(b.tags).toEqual({ role: "web", zone: "eu" });
  });

  test.each([
    [{ name: "users" }, "already provides users"],
    [{ name: "a b" }, "the name must be"],
    [{ prot: 80 }, 'did you mean "port"'],
    [{ port: "80" }, "port: must be an integer"],
    [{ port: Number.NaN }, "port: must be an integer"],
    [{ port: 0 }, "port: must be an integer"],
    [{ port: "" }, "port must not be"],
    [{ tags: new Map() }, "tags must be a plain object"],
    [{ port: 80, check: Promise.resolve(true) }, "check must be a function or"],
    [{ check: { http: "/health" } }, "http must be a URL"],
    [{ check: {} }, "give exactly one of"],
  ])("provide refuses %o and changes nothing", async (options, message) => {
    const { b } = await setUpUsers({});
    await expect(b.provide({ name: "api", ...options } as never)).rejects.toThrow(message);
    expect(b.services()).toHaveLength(1);
  });

  test("a node on a host of its own refuses a check that needs the machine's sockets", async () => {
    const { cluster } = await setUp(1);
    const host = cluster.network.createHost({ address: "127.0.0.9" });
    const services = [{ name: "api", port: 9000, check: {} }];
    expect(await outcome(createSerf({ host, services }))).toBe("NOT_SUPPORTED");
  });
});

describe("using", () => {
  test("calls follow the weights, one after the other and all at once", async () => {
    const { users } = await setUpUsers({ weight: 3 }, {}, { weight: 0 }, { check: () => false });
    const single = await inTurn(400, () => users.call("who"));
    expect(new Set(single)).toEqual(new Set(["b", "n2"]));
    expect(count(single, "b") / 400).toBeCloseTo(0.75, 1);
    expect(count(await times(400, () => outcome(users.call("who"))), "b")).toBe(300);
  });

  test("calls avoid an instance that is still busy", async () => {
    const { cluster, a, b, c } = await setUpUsers({}, {});
    const hang = vi.fn(() => new Promise<void>(() => {}));
    b.serve("work", hang);
    c.serve("work", () => "done");
    for (let turn = 0; turn < 20; turn++) {
      void outcome(a.service("users").call("work"));
      await cluster.advance(1_000);
    }
    expect(hang).toHaveBeenCalledOnce();
  });

  test("ownersOf names the instance that a call with the key reaches, and those that would follow it", async () => {
    const { users } = await setUpUsers({ id: "green" }, { id: "blue" }, {});
    await users.ready();
    for (const key of "abcdefghij") {
      expect(users.ownersOf(key).map(({ node }) => node)).toEqual([String(await users.call("who", "", { key }))]);
      expect(users.ownersOf(key, 5)).toHaveLength(3);
      expect(users.ownersOf(key, 5)[0]).toEqual(users.ownersOf(key)[0]);
    }
  });

  test("all nodes choose the same instance for a key, and only the keys of a drained one move", async () => {
    const { cluster, a, provided } = await setUpUsers({ port: 80 }, { id: "blue" }, {});
    const owners = (node: SerfNode) =>
      times(30, (n) => outcome(node.service("users").call("who", "", { key: `${n}` })));
    const before = await owners(a);
    expect(new Set(before).size).toBe(3);
    for (const node of cluster.nodes) expect(await owners(node)).toEqual(before);
    expect(await owners(await cluster.createSerf({ join: cluster.addresses, memberlist }))).toEqual(before);
    await provided[0]!.drain();
    expect(await owners(a)).toEqual(before.map((name) => (name === "b" ? expect.stringMatching(/^n\d$/) : name)));
  });

  test("a call that was not sent, or finds no handler, goes to another instance", async () => {
    const { cluster, b, c, users } = await setUpUsers({}, {}, {});
    c.serve("new", () => "n2");
    await users.ready();
    cluster.crash(b);
    expect(new Set(await times(20, () => outcome(users.call("new"))))).toEqual(new Set(["n2"]));
  });

  test("a later attempt has the first bytes, although the caller and other calls have gone on", async () => {
    const { c, users } = await setUpUsers({}, {});
    c.serve("echo", ({ payload }) => payload);
    const buffer = Buffer.alloc(8);
    for (const length of [4, 2, 8]) {
      const letters = [..."abcdef"];
      const calls = letters.map((letter) => outcome(users.call("echo", buffer.fill(letter).subarray(0, length))));
      expect(await Promise.all(calls)).toEqual(letters.map((letter) => letter.repeat(length)));
    }
  });

  test.each(["CALL_FAILED", "CALL_RESULT_UNKNOWN"])("a call that ends with %s is not repeated", async (code) => {
    const { cluster, b, c, users } = await setUpUsers({}, {});
    const pay = vi.fn(async (node: SerfNode) =>
      code === "CALL_FAILED" ? node.call("none", "who") : cluster.crash(node),
    );
    for (const node of [b, c]) node.serve("pay", () => pay(node));
    expect(await outcome(users.call("pay"))).toBe(code);
    expect(pay).toHaveBeenCalledOnce();
  });

  test("a call that its signal ends keeps that reason, even one that says not sent", async () => {
    const { a, b, users } = await setUpUsers({});
    const reason = await a.call("none", "who").catch((error) => error);
    const giveUp = new AbortController();
    b.serve("pay", () => giveUp.abort(reason));
    await expect(users.call("pay", "", { signal: giveUp.signal })).rejects.toBe(reason);
    await expect(a.service("none").ready({ signal: giveUp.signal })).rejects.toBe(reason);
  });

  test("if no instance is left, the error names the service and the reason", async () => {
    const { cluster, a, users, provided } = await setUpUsers({}, { check: () => false }, { weight: 0 });
    await expect(users.call("other")).rejects.toThrow(/"users".*does not serve this name/);
    await provided[0]!.drain();
    await expect(users.call("who")).rejects.toThrow(/"users".*n2: down, n3: weight 0/);
    await expect(a.service("usres").call("who")).rejects.toThrow(/"usres".*no member provides it/);
    const lost = await cluster.createSerf({ join: ["10.9.9.9"] });
    await expect(lost.service("users").call("who")).rejects.toMatchObject({
      code: "NO_INSTANCE",
      message: expect.stringContaining("has not joined"),
    });
  });

  test("calls wait a moment for the successor of the last instance, but not throughout an outage", async () => {
    const { cluster, b, users, provided } = await setUpUsers({});
    await provided[0]!.drain();
    for (let outage = 0; outage < 2; outage++) {
      const waiting = outcome(users.call("who"));
      await cluster.advance(1_000);
      const successor = await b.provide({ name: "users" });
      expect(await waiting).toBe("b");
      await successor.drain();
    }
    expect(await outcome(users.call("who"))).toBe("NO_INSTANCE");
    const { nowMs } = cluster.network;
    expect([await outcome(users.call("who")), cluster.network.nowMs]).toEqual(["NO_INSTANCE", nowMs]);
  });

  test("a listener gets each change of the instances until it is removed", async () => {
    const { b, users, provided } = await setUpUsers({ port: 80 }, { port: 80 });
    const seen: number[] = [];
    const stop = users.onChange(({ length }) => seen.push(length));
    await b.setTags({ role: "web" });
    await provided[0]!.drain();
    stop();
    await provided[1]!.drain();
    expect(seen).toEqual([1]);
  });

  test("wrong options are refused, and so is fetch without sockets", async () => {
    const { users } = await setUpUsers({});
    for (const options of [{ key: 42 }, "user:42", { timeoutMs: 5 }])
      expect(await outcome(users.call("who", "", options as never))).toBe("INVALID_OPTION");
    expect(await outcome(users.fetch("/"))).toBe("NOT_SUPPORTED");
  });

  test("a fake node finds services in the tags of its members", async () => {
    const node = createFakeNode({ call: (member) => member });
    const users = node.service("users");
    const ready = users.ready();
    expect(await outcome(users.call("who"))).toBe("NO_INSTANCE");
    node.setMember({ name: "w-1", tags: { "svc.users": "9000" } });
    await ready;
    expect(await outcome(users.call("who"))).toBe("w-1");
    await node.provide({ name: "users" });
    expect(nodesOf(users)).toEqual(["self", "w-1"]);
    node.reapMember("w-1");
    expect(nodesOf(users)).toEqual(["self"]);
    await node.shutdown();
  });
});
