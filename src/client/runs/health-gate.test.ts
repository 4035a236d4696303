import { expect, test, vi } from "vitest";
import { fakeCluster, nodesOrReason } from "../../../test/support/fakes/run-fakes.ts";
import { type GateOptions, HealthGate } from "./health-gate.ts";
import type { UrlReadiness } from "./url-readiness.ts";
import type { WatchedCluster } from "./watched-cluster.ts";

type Tags = Record<string, string>;

const failed = { name: "disk", service: "", state: "down", result: "full", sinceMs: 0 } as const;

type Overrides = Partial<GateOptions> & Partial<WatchedCluster> & { readonly urls?: UrlReadiness };

function setUp(tags: Record<string, Tags>, deployed: string[] = [], more: Overrides = {}) {
  const failing = new Set<string>();
  const lateFailures: string[] = [];
  const options = { limitMs: 1_000, minAvailable: undefined, service: undefined, targets: new Set(["a", "b"]) };
  const cluster = fakeCluster({
    fetchMembers: async () =>
      Object.entries(tags).map(([name, own]) => ({ name, address: "", status: "alive", tags: own })),
    fetchChecks: async (node) => (failing.has(node) ? [failed] : []),
    deployedNodes: () => deployed.filter((node) => !lateFailures.includes(node)),
    markFailed: (node) => lateFailures.push(node),
    ...more,
  });
  const gate = new HealthGate({ ...options, asksBalancers: "fetchPools" in more, ...more }, cluster, more.urls);
  return { gate, failing, lateFailures, nowMs: () => cluster.nowMs() };
}

test.each(["serf run -drain", ""])(
  "a rolling run still protects the last instance of a service while it is drained with the reason '%s'",
  async (reason) => {
    const tags: Record<string, Tags> = { a: { "svc.web": "80:up" }, b: { "svc.web": "80:up" } };
    const { gate } = setUp(tags);
    expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => false))).toEqual(["a"]);
    Object.assign(tags, {
      a: { "svc.web": "80:up", "serf.maint": reason, check: "down", weight: "0" },
      b: { "svc.web": "80:down" },
    });
    expect((await gate.checkCapacity(1))?.reason).toMatch(/^without a/);
    expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => false))).toMatch(/^stopped after waiting/);
  },
);

test("a deployed member counts as failed if its failing check has only removed its role tag", async () => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
  const { failing, lateFailures, gate } = setUp(tags, ["a"]);
  await gate.pause(1_000, () => false);
  expect(lateFailures).toEqual([]);
  failing.add("a");
  tags["a"] = {};
  await gate.pause(1_000, () => false);
  expect(lateFailures).toEqual(["a"]);
});

test.each([
  ["failed", "lost"],
  ["alive", "unhealthy"],
])("a deployed member that is %s, and not healthy in time, gets the code %s", async (status, code) => {
  const markFailed = vi.fn();
  const fetchMembers = async () => [{ name: "a", address: "", status, tags: { "svc.web": "80:down" } }];
  await setUp({}, ["a"], {
    fetchMembers,
    markFailed,
    deployedNodes: () => (markFailed.mock.lastCall ? [] : ["a"]),
  }).gate.finalCheck(() => false);
  expect(markFailed).toHaveBeenCalledWith("a", expect.any(String), code);
});

test.each<[string, Tags | undefined]>([
  ["is forgotten", undefined],
  ["loses its role", {}],
])("a rolling run protects the last member of a pool if the other member %s during the run", async (_, after) => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
  const { gate } = setUp(tags);
  await gate.waitForNextBatch(["a", "b"], 1, () => false);
  if (after === undefined) delete tags["b"];
  else tags["b"] = after;
  expect((await gate.checkCapacity(1))?.reason).toMatch(/^without a, the role web/);
  expect(nodesOrReason(await gate.waitForNextBatch(["a", "b"], 1, () => false))).toEqual(
    after ? ["b"] : expect.stringMatching(/^stopped/),
  );
});

test("a rolling run counts an unhealthy member whose agent has restarted as down until its check passes", async () => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web", check: "down" } };
  const { gate } = setUp(tags);
  await gate.pause(1, () => false);
  tags["b"] = { role: "web" };
  expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => false))).toMatch(/\(b: down\)$/);
  tags["b"] = { role: "web", check: "up" };
  expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => false))).toEqual(["a"]);
});

test.each([
  ["up", /^a$/],
  ["down", /\(b: down\)$/],
])(
  "a rolling run waits for the first check result of the member that it relies on, which is %s",
  async (check, expected) => {
    const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
    let asked = 0;
    const fetchChecks = async () => {
      if (++asked === 3) tags["b"] = { role: "web", check };
      return asked < 3 ? [{ ...failed, state: "starting" } as const] : [];
    };
    const { gate } = setUp(tags, [], { fetchChecks });
    expect([String(nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => false))), asked]).toEqual([
      expect.stringMatching(expected),
      3,
    ]);
  },
);

test("a rolling run that gives its members a new role also reaches the last member of the old role", async () => {
  const tags: Record<string, Tags> = { a: { role: "blue" }, b: { role: "blue" } };
  const deployed: string[] = [];
  const { gate } = setUp(tags, deployed);
  deployed.push(...nodesOrReason(await gate.waitForNextBatch(["a", "b"], 1, () => false)));
  tags["a"] = { role: "green" };
  expect(nodesOrReason(await gate.waitForNextBatch(["b"], 1, () => false))).toEqual(["b"]);
});

test("a rolling run with a drain protects the last member of a role after a script removed the other's role", async () => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
  const deployed: string[] = [];
  const { gate } = setUp(tags, deployed, { drains: true });
  deployed.push(...nodesOrReason(await gate.waitForNextBatch(["a", "b"], 1, () => false)));
  tags["a"] = {};
  expect(nodesOrReason(await gate.waitForNextBatch(["b"], 1, () => false))).toMatch(
    /without b, the role web would have 0/,
  );
});

test("a deployed member counts as failed if its script has removed the selected service", async () => {
  const { lateFailures, gate } = setUp({ a: { "svc.wbe": "80" }, b: { "svc.web": "80" } }, ["a"], { service: "web" });
  await gate.finalCheck(() => false);
  expect(lateFailures).toEqual(["a"]);
});

test.each([
  ["web", /without a, the role web would have 0/, []],
  ["db", /^a$/, ["this batch leaves no available instance of the role web"]],
])(
  "a member whose check removed the role %s before a rolling run still counts in that role's pool",
  async (role, chosen, expected) => {
    const warnings: string[] = [];
    const more = {
      drains: true,
      targets: new Set(["a"]),
      fetchChecks: async () => [{ ...failed, role }],
      warnOfAvailability: (text: string) => warnings.push(text),
    };
    const { gate } = setUp({ a: { role: "web" }, b: {} }, [], more);
    expect([String(nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => false))), warnings]).toEqual([
      expect.stringMatching(chosen),
      expected,
    ]);
  },
);

test.each(["before its turn", "in its drain", "after its script"])(
  "a rolling run protects the last member of a pool if the other one leaves the pool %s",
  async (when) => {
    const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
    const deployed: string[] = [];
    const { gate } = setUp(tags, deployed);
    await gate.pause(1, () => false);
    if (when === "before its turn") tags["a"] = { role: "db" };
    const batch = nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => false));
    if (when === "in its drain") tags["a"] = { role: "db" };
    await gate.checkCapacity(1);
    deployed.push(...batch);
    await gate.pause(1, () => false);
    tags["a"] = { role: "db" };
    expect([deployed, nodesOrReason(await gate.waitForNextBatch(["b"], 1, () => false))]).toEqual([
      ["a"],
      expect.stringMatching(/^stopped/),
    ]);
  },
);

const never = () => false;
const up = { "svc.web": "80:up" };
const down = { "svc.web": "80:down" };
const member = (name: string, tags: Tags, status = "alive") => ({ name, address: "", status, tags });

test.each([
  ["has no drain", false, { a: up }],
  ["leaves an instance", true, { a: up, b: up }],
])("a batch that %s causes no warning", async (_, drains, tags) => {
  const warnOfAvailability = vi.fn();
  expect(
    nodesOrReason(await setUp(tags, [], { drains, warnOfAvailability }).gate.waitForNextBatch(["a"], 1, never)),
  ).toEqual(["a"]);
  expect(warnOfAvailability).not.toHaveBeenCalled();
});

test.each([
  ["service", [], up],
  ["role", ["b"], { role: "web" }],
])("a batch that empties a %s asks %j for a lost role, and begins at once if there is none", async (_, asked, tags) => {
  const fetchChecks = vi.fn(async () => []);
  const fetchMembers = async () => [member("a", tags), member("b", {}), member("c", {}, "failed")];
  const { gate, nowMs } = setUp({}, [], { fetchChecks, fetchMembers });
  expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, never))).toEqual(["a"]);
  expect([fetchChecks.mock.calls.flat(), nowMs()]).toEqual([asked, 0]);
});

test("a member still counts in its former role if it reports no lost role", async () => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "db" }, c: { role: "db" } };
  const { gate } = setUp(tags);
  await gate.pause(1, never);
  tags["c"] = {};
  expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, never))).toEqual(["a"]);
  expect(nodesOrReason(await gate.waitForNextBatch(["b"], 1, never))).toMatch(/without b, the role db/);
});

test("a stopped run neither pauses nor waits for a batch", async () => {
  const { gate, nowMs } = setUp({ a: up, b: down });
  await gate.pause(1_000, () => true);
  expect([nodesOrReason(await gate.waitForNextBatch(["a"], 1, () => true)), nowMs()]).toEqual([[], 0]);
});

test("a rolling run reports its wait once after two seconds, and stops exactly at its limit", async () => {
  const notedMs: number[] = [];
  const { gate, nowMs } = setUp({ a: up, b: down }, [], {
    limitMs: 3_000,
    reportWait: () => void notedMs.push(nowMs()),
  });
  await gate.waitForNextBatch(["a"], 1, never);
  expect([notedMs, nowMs()]).toEqual([[2_000], 3_000]);
});

test("a rolling run blames no deployed member if the local agent does not answer", async () => {
  const { lateFailures, gate } = setUp({}, ["a"], { fetchMembers: async () => undefined });
  expect((await gate.checkCapacity(1))?.reason).toBe("the local agent does not answer");
  expect((await gate.finalCheck(never))?.text).toBe("stopped after waiting 1s: the local agent does not answer");
  expect(lateFailures).toEqual([]);
});

test("a rolling run that has deployed nothing ends without an answer of the local agent", async () => {
  expect(await setUp({}, [], { fetchMembers: async () => undefined }).gate.finalCheck(never)).toBeUndefined();
});

test("a batch passes its review only while all its members can be spared", async () => {
  const tags = { a: up, b: up, c: up };
  const { gate } = setUp(tags);
  await gate.waitForNextBatch(["a", "b"], 2, never);
  expect(await gate.checkCapacity(2)).toBeUndefined();
  tags.c = down;
  expect((await gate.checkCapacity(2))?.reason).toBe("too few instances are available");
});

test("a deployed member whose tags show it as down holds up the batch, but has not failed yet", async () => {
  const { lateFailures, gate } = setUp({ a: up, b: down }, ["a", "b"]);
  expect([(await gate.checkCapacity(1))?.reason, lateFailures]).toEqual(["b has been deployed, but: web is down", []]);
});

test("a deployed member is asked for its checks once, and only if it is alive and not in maintenance", async () => {
  const fetchChecks = vi.fn(async () => []);
  const fetchMembers = async () => [member("a", up), member("b", { "serf.maint": "" }), member("c", up, "failed")];
  await setUp({}, ["a", "b", "c"], { fetchChecks, fetchMembers }).gate.pause(1_000, never);
  expect(fetchChecks.mock.calls).toEqual([["a"]]);
});

test.each([
  ["web", ["a"]],
  ["blog", []],
  ["", []],
])("in a deploy of web, a failing check of the service '%s' fails the members %j", async (service, expected) => {
  const fetchChecks = async (node: string) => (node === "a" ? [{ ...failed, service }] : []);
  const { lateFailures, gate } = setUp({ a: up, b: up }, ["a", "b"], { fetchChecks, isDeploy: true, service: "web" });
  await gate.finalCheck(never);
  expect(lateFailures).toEqual(expected);
});

test("a deployed member counts as failed if it is forgotten", async () => {
  const tags: Record<string, Tags> = { a: up, b: up };
  const { lateFailures, gate } = setUp(tags, ["a", "b"]);
  await gate.pause(1, never);
  delete tags["a"];
  await gate.finalCheck(never);
  expect(lateFailures).toEqual(["a"]);
});

test.each([
  ["has another reason", "a", up, "disk"],
  ["is outside the last batch", "b", up, ""],
  ["began before the batch", "a", { ...up, "serf.maint": "" }, ""],
])("a maintenance that %s does not count as the run's own drain", async (_, chosen, before, reason) => {
  const tags = { a: before, b: up };
  const { gate } = setUp(tags);
  await gate.waitForNextBatch([chosen], 1, never);
  Object.assign(tags, { a: { ...up, "serf.maint": reason }, b: down });
  expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, never))).toEqual(["a"]);
});

test.each([
  ["b", /^a$/],
  ["c", /\(b: down\)$/],
])(
  "a failed check that vanishes is forgotten only for a member of the last batch, here %s",
  async (chosen, expected) => {
    const tags: Record<string, Tags> = { a: up, b: { ...up, check: "down" }, c: {} };
    const { gate } = setUp(tags);
    await gate.waitForNextBatch([chosen], 1, never);
    tags["b"] = up;
    expect(String(nodesOrReason(await gate.waitForNextBatch(["a"], 1, never)))).toMatch(expected);
  },
);

test("a deployed member is asked for its checks again if the question has failed", async () => {
  const answers = [undefined, [failed]];
  const { lateFailures, gate } = setUp({ a: up }, ["a"], { fetchChecks: async () => answers.shift() });
  await gate.finalCheck(never);
  expect(lateFailures).toEqual(["a"]);
});

test("a member that is no target is asked for its checks twice, and then counts by its tags", async () => {
  const fetchChecks = vi.fn(async () => undefined);
  const { gate } = setUp({ a: up, b: up }, [], { fetchChecks });
  expect([nodesOrReason(await gate.waitForNextBatch(["a"], 1, never)), fetchChecks.mock.calls]).toEqual([
    ["a"],
    [["b"], ["b"]],
  ]);
});

const noPools = { pools: [], unknown: [], behind: [] };

test("a run with a drain chooses no batch while its question about the pools fails", async () => {
  const unknown = [{ member: "", consumer: "", kind: "stale", reason: "does not answer" } as const];
  const { gate } = setUp({ a: up, b: up }, [], { drains: true, fetchPools: async () => ({ ...noPools, unknown }) });
  expect(nodesOrReason(await gate.waitForNextBatch(["a"], 1, never))).toMatch(
    /^stopped after waiting 1s: the local agent does not answer/,
  );
});

test("a run that waits looks at the pools about once a second, and stops exactly at its limit", async () => {
  const fetchPools = vi.fn(async () => noPools);
  const { gate, nowMs } = setUp({ a: up, b: down }, [], { limitMs: 60_000, fetchPools });
  await gate.waitForNextBatch(["a"], 1, never);
  expect([fetchPools.mock.calls.length, nowMs()]).toEqual([65, 60_000]);
});

test.each([
  ["waits until DNS has had the member that is back", { a: up, b: up }, true, 7_600],
  ["does not wait for DNS if a third member stays", { a: up, b: up, c: up }, true, 0],
  ["does not wait without DNS", { a: up, b: up }, false, 0],
])("the next batch %s", async (_, tags, isDns, waitedMs) => {
  const unknown = [
    { member: "a", consumer: "dns", kind: "blind", reason: "cannot confirm", code: isDns ? "dns" : "other" } as const,
  ];
  const fetchPools = async () => ({ ...noPools, unknown });
  const { gate, nowMs } = setUp(tags, ["a"], { drains: true, drainMs: 10_000, limitMs: 60_000, fetchPools });
  expect([nodesOrReason(await gate.waitForNextBatch(["b"], 1, never)), nowMs()]).toEqual([["b"], waitedMs]);
});

/** The member "a" is deployed. Its URL fails until `worksAtMs`. */
function setUpUrl(worksAtMs: number) {
  const checkReadiness = async () => (made.nowMs() < worksAtMs ? { reason: "HTTP 503", isFailing: true } : undefined);
  const urls = { checkReadiness, finalCheck: async () => undefined } as unknown as UrlReadiness;
  const made: ReturnType<typeof setUp> = setUp({ a: {}, b: {} }, ["a"], { limitMs: 60_000, urls });
  return made;
}

test("the next batch waits for a URL that returns within the time limit, and its member stays ok", async () => {
  const { lateFailures, gate, nowMs } = setUpUrl(30_000);
  expect([nodesOrReason(await gate.waitForNextBatch(["b"], 1, () => false)), nowMs()]).toEqual([["b"], 30_000]);
  expect([await gate.finalCheck(() => false), lateFailures]).toEqual([undefined, []]);
});

test("a failing URL gets the time limit only once, including the pause after its batch", async () => {
  const { lateFailures, gate, nowMs } = setUpUrl(Infinity);
  await gate.pause(40_000, () => false);
  await gate.finalCheck(() => false);
  expect([lateFailures, nowMs()]).toEqual([["a"], 60_500]);
});

test("a run that stops while it waits for a failing URL fails that member immediately", async () => {
  const { lateFailures, gate, nowMs } = setUpUrl(Infinity);
  await gate.finalCheck(() => nowMs() >= 5_000);
  expect([lateFailures, nowMs()]).toEqual([["a"], 5_000]);
});
