import { afterEach, describe, expect, test, vi } from "vitest";
import type { createSerf } from "../index.ts";
import { createTestCluster, type TestCluster } from "./index.ts";

const open: TestCluster[] = [];
const silent = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };

async function start<T extends TestCluster>(creating: Promise<T>): Promise<T> {
  const cluster = await creating;
  open.push(cluster);
  return cluster;
}

afterEach(async () => {
  vi.useRealTimers();
  await Promise.all(open.splice(0).map((cluster) => cluster.close()));
});

const countAlive = (node: TestCluster["nodes"][number]) =>
  node.members().filter(({ status }) => status === "alive").length;
const statusOf = (node: TestCluster["nodes"][number], name: string) => node.member(name)?.status;

describe("test cluster", () => {
  test("the nodes of a test cluster see each other, and their calls resolve without advancing time by hand", async () => {
    const { nodes } = await start(createTestCluster({ nodes: 3 }));
    const [a, b, c] = nodes;
    expect(
      c
        .members()
        .map(({ name, status }) => `${name} ${status}`)
        .sort(),
    ).toEqual(["node-1 alive", "node-2 alive", "node-3 alive"]);
    const heard = b.once("user");
    await a.userEvent("deploy", "v1");
    expect(Buffer.from((await heard).payload).toString()).toBe("v1");
    await a.setTags({ role: "web" });
    await b.leave();
    expect(statusOf(a, "node-2")).toBe("left");
  });

  test("query listeners in a test cluster answer the queries that match their node's tags", async () => {
    const { nodes } = await start(
      createTestCluster({ nodes: [{ nodeName: "a" }, { nodeName: "b", tags: { role: "db" } }] }),
    );
    const [a, b] = nodes;
    b.on("query", (query) => query.respond("42"));
    const answers = [];
    const results = a.ask("count", "", { filterTags: { role: "^db$" } });
    for await (const answer of results) answers.push(answer);
    expect(answers.map(({ from }) => from)).toEqual(["b"]);
    expect(await results.ended).toBe("complete");
  });

  test("a test cluster marks crashed and partitioned nodes as failed, and recovers after a heal", async () => {
    const cluster = await start(createTestCluster({ nodes: 4 }));
    const [a, b, c, d] = cluster.nodes;
    cluster.crash(d);
    await cluster.until(() => statusOf(a, "node-4") === "failed");
    cluster.partition([c]);
    await cluster.until(() => statusOf(a, "node-3") === "failed" && statusOf(c, "node-1") === "failed");
    expect(statusOf(a, "node-2")).toBe("alive");
    cluster.heal();
    await cluster.until(() => [a, b, c].every((node) => countAlive(node) === 3));
  });

  test("a test cluster repeats a run for the same seed, and differs for another seed", async () => {
    const detectedMs = async (seed: number) => {
      const cluster = await start(createTestCluster({ nodes: 5, seed }));
      const [a, b] = cluster.nodes;
      cluster.partition([b]);
      await a.once("member-failed");
      return cluster.network.nowMs;
    };
    const first = await detectedMs(1);
    expect(await detectedMs(1)).toBe(first);
    expect(await detectedMs(2)).not.toBe(first);
  });

  test("a node can be added to a running test cluster, with its own metrics", async () => {
    const cluster = await start(createTestCluster({ nodes: 1 }));
    const counted = new Set<string>();
    const metrics = {
      increment: (name: string) => void counted.add(name),
      gauge: () => undefined,
      sample: () => undefined,
    };
    const late = await cluster.createSerf({ nodeName: "late", metrics, join: cluster.addresses });
    expect(late.members()).toHaveLength(1);
    await late.joined;
    expect(late.members()).toHaveLength(2);
    expect([...counted]).toContain("memberlist.tcp.connect");
  });

  test("a test cluster's createSerf works for code that creates its own node", async () => {
    const startService = async (create: typeof createSerf) => {
      const node = await create({ bind: "0.0.0.0:7946", nodeName: undefined, join: ["10.0.0.1"], logger: silent });
      await node.joined;
      return node;
    };
    const cluster = await start(createTestCluster({ nodes: 1 }));
    const node = await startService(cluster.createSerf);
    expect(node.members().map(({ name }) => name)).toEqual(["node-2", "node-1"]);
  });

  test("a test cluster's until rejects with the source of the condition that timed out", async () => {
    const cluster = await start(createTestCluster({ nodes: 1 }));
    const waiting = cluster.until(() => cluster.nodes[0].members().length === 2, { limitMs: 1000 });
    await expect(waiting).rejects.toThrow(
      "after 1000 ms this does not hold: () => cluster.nodes[0].members().length === 2",
    );
  });

  test("createTestCluster rejects if its nodes cannot join each other", async () => {
    const creating = createTestCluster({ nodes: [{}, { memberlist: { label: "other" } }] });
    await expect(creating).rejects.toMatchObject({ code: "TIMEOUT" });
  });
});

describe("time in a test cluster", () => {
  test("virtual time in a test cluster passes even if the test runner fakes timers", async () => {
    vi.useFakeTimers();
    const { nodes } = await start(createTestCluster());
    await nodes[2].leave();
    expect(statusOf(nodes[0], "node-3")).toBe("left");
  });

  test("virtual time in a test cluster stops when it is idle, and resumes with the next call", async () => {
    const cluster = await start(createTestCluster());
    const [a, b] = cluster.nodes;
    await turnsUntil(() => cluster.network.nowMs >= 600_000);
    const { nowMs } = cluster.network;
    await turnsUntil(() => true);
    expect(cluster.network.nowMs).toBe(nowMs);
    await b.leave();
    expect(statusOf(a, "node-2")).toBe("left");
  });

  test("manual time in a test cluster passes only when the test advances it", async () => {
    const cluster = await start(createTestCluster({ nodes: 2, time: "manual" }));
    const [a, b] = cluster.nodes;
    const startMs = cluster.network.nowMs;
    cluster.crash(b);
    const failed = a.once("member-failed");
    await turnsUntil(() => true);
    expect(cluster.network.nowMs).toBe(startMs);
    await cluster.advance(60_000);
    expect(cluster.network.nowMs).toBe(startMs + 60_000);
    expect((await failed).members[0]?.name).toBe("node-2");
  });

  test("real time in a test cluster runs no faster than the wall clock", async () => {
    const createdMs = Date.now();
    const cluster = await start(createTestCluster({ time: "real" }));
    const [a, b] = cluster.nodes;
    const joinedMs = cluster.network.nowMs;
    const heard = b.once("user");
    await a.userEvent("hello");
    await heard;
    await cluster.advance(50);
    expect(cluster.network.nowMs - joinedMs).toBeLessThanOrEqual(Date.now() - createdMs);
  });

  test("real time in a test cluster follows fake timers", async () => {
    vi.useFakeTimers();
    const cluster = await start(createTestCluster({ time: "real" }));
    const [a, b] = cluster.nodes;
    cluster.crash(b);
    const { nowMs } = cluster.network;
    await vi.advanceTimersByTimeAsync(10_000);
    expect(cluster.network.nowMs - nowMs).toBeCloseTo(10_000, -1);
    expect(statusOf(a, "node-2")).toBe("failed");
  });
});

/** Waits for 1,000 turns of the event loop, and then until the condition holds. */
async function turnsUntil(condition: () => boolean): Promise<void> {
  for (let turns = 0; turns < 1000 || !condition(); turns++) await new Promise((resolve) => setImmediate(resolve));
}

test("a node with the option agent joins the test cluster, also after a start that has failed", async () => {
  const cluster = await createTestCluster({ nodes: 1 });
  await expect(cluster.createSerf({ tags: { long: "x".repeat(600) } })).rejects.toThrow();
  const program = await cluster.createSerf({ agent: true, services: [{ name: "api" }] });
  program.serve("greet", () => "Hello");
  const api = cluster.nodes[0].service("api");
  await api.ready();
  expect(String(await api.call("greet"))).toBe("Hello");
  await cluster.close();
});

test("a node with the option agent is refused if no node has its key", async () => {
  const memberlist = { keys: [new Uint8Array(32)] };
  const cluster = await createTestCluster({ nodes: 1 });
  await expect(cluster.createSerf({ agent: true, memberlist })).rejects.toThrow(
    "no node of the test cluster has its key",
  );
  const encrypted = await createTestCluster({ nodes: [{ memberlist }] });
  const program = await encrypted.createSerf({ agent: true, memberlist: { keys: [Buffer.alloc(32)] } });
  await program.joined;
  await Promise.all([cluster.close(), encrypted.close()]);
});
