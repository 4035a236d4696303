import { expect, test } from "vitest";
import { type GateDeps, HealthGate } from "./health-gate.ts";

type Tags = Record<string, string>;

function setUp(tags: Record<string, Tags>, deployed: string[] = [], more: Partial<GateDeps> = {}) {
  const failing = new Set<string>();
  const fallen: string[] = [];
  let nowMs = 0;
  const gate = new HealthGate({
    ...{ limitMs: 1_000, minAvailable: undefined, service: undefined, targets: ["a", "b"] },
    nowMs: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms;
    },
    members: async () => Object.entries(tags).map(([name, own]) => ({ name, address: "", status: "alive", tags: own })),
    failedCheck: async (node) => (failing.has(node) ? "down" : undefined),
    deployed: () => deployed.filter((node) => !fallen.includes(node)),
    fall: (node) => fallen.push(node),
    lostRole: async () => undefined,
    awaitsResult: async () => false,
    noteWait: () => {},
    warn: () => {},
    ...more,
  });
  return { gate, failing, fallen };
}

test.each(["serf run -drain", ""])(
  "a drain with the reason '%s' that still shows does not make the last instance a free choice",
  async (reason) => {
    const tags: Record<string, Tags> = { a: { "svc.web": "80:up" }, b: { "svc.web": "80:up" } };
    const { gate } = setUp(tags);
    expect(await gate.choose(["a"], 1, () => false)).toEqual(["a"]);
    Object.assign(tags, {
      a: { "svc.web": "80:up", "serf.maint": reason, check: "down", weight: "0" },
      b: { "svc.web": "80:down" },
    });
    expect(await gate.review(1)).toMatch(/^without a/);
    expect(await gate.choose(["a"], 1, () => false)).toMatch(/^stopped after waiting/);
  },
);

test("a deployed member whose failed check has only removed its role has failed", async () => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
  const { failing, fallen, gate } = setUp(tags, ["a"]);
  await gate.pause(1_000, () => false);
  expect(fallen).toEqual([]);
  failing.add("a");
  tags["a"] = {};
  await gate.pause(1_000, () => false);
  expect(fallen).toEqual(["a"]);
});

test.each<[string, Tags | undefined]>([
  ["is forgotten", undefined],
  ["loses its role", {}],
])("the last member stays in its pool if the other %s during the run", async (_, after) => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
  const { gate } = setUp(tags);
  await gate.choose(["a", "b"], 1, () => false);
  if (after === undefined) delete tags["b"];
  else tags["b"] = after;
  expect(await gate.review(1)).toMatch(/^without a, the role web/);
  expect(await gate.choose(["a", "b"], 1, () => false)).toEqual(after ? ["b"] : expect.stringMatching(/^stopped/));
});

test("a sick member whose agent has restarted counts as down until its check passes", async () => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web", check: "down" } };
  const { gate } = setUp(tags);
  await gate.pause(1, () => false);
  tags["b"] = { role: "web" };
  expect(await gate.choose(["a"], 1, () => false)).toMatch(/\(b: down\)$/);
  tags["b"] = { role: "web", check: "up" };
  expect(await gate.choose(["a"], 1, () => false)).toEqual(["a"]);
});

test.each([
  ["up", /^a$/],
  ["down", /\(b: down\)$/],
])("a run waits for the first result of the member that it relies on, which is %s", async (check, expected) => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
  let asked = 0;
  const awaitsResult = async () => {
    if (++asked === 3) tags["b"] = { role: "web", check };
    return asked < 3;
  };
  const { gate } = setUp(tags, [], { awaitsResult });
  expect([String(await gate.choose(["a"], 1, () => false)), asked]).toEqual([expect.stringMatching(expected), 3]);
});

test("a run that gives its members another role reaches the last one", async () => {
  const tags: Record<string, Tags> = { a: { role: "blue" }, b: { role: "blue" } };
  const deployed: string[] = [];
  const { gate } = setUp(tags, deployed);
  deployed.push(...(await gate.choose(["a", "b"], 1, () => false)));
  tags["a"] = { role: "green" };
  expect(await gate.choose(["b"], 1, () => false)).toEqual(["b"]);
});

test("with a drain, a script that removes the role does not free the last member", async () => {
  const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
  const deployed: string[] = [];
  const { gate } = setUp(tags, deployed, { drains: true });
  deployed.push(...(await gate.choose(["a", "b"], 1, () => false)));
  tags["a"] = {};
  expect(await gate.choose(["b"], 1, () => false)).toMatch(/without b, the role web would have 0/);
});

test("a member whose script has removed the selected service has failed", async () => {
  const { fallen, gate } = setUp({ a: { "svc.wbe": "80" }, b: { "svc.web": "80" } }, ["a"], { service: "web" });
  await gate.conclude(() => false);
  expect(fallen).toEqual(["a"]);
});

test.each([
  ["web", /without a, the role web would have 0/, []],
  ["db", /^a$/, ["this batch leaves no available instance of the role web"]],
])("a member whose check removed the role %s before the run counts in that pool", async (role, chosen, expected) => {
  const warnings: string[] = [];
  const more = {
    drains: true,
    targets: ["a"],
    lostRole: async () => role,
    warn: (text: string) => warnings.push(text),
  };
  const { gate } = setUp({ a: { role: "web" }, b: {} }, [], more);
  expect([String(await gate.choose(["a"], 1, () => false)), warnings]).toEqual([
    expect.stringMatching(chosen),
    expected,
  ]);
});

test.each(["before its turn", "in its drain", "after its script"])(
  "a member that leaves its pool %s does not free the last one",
  async (when) => {
    const tags: Record<string, Tags> = { a: { role: "web" }, b: { role: "web" } };
    const deployed: string[] = [];
    const { gate } = setUp(tags, deployed);
    await gate.pause(1, () => false);
    if (when === "before its turn") tags["a"] = { role: "db" };
    const batch = await gate.choose(["a"], 1, () => false);
    if (when === "in its drain") tags["a"] = { role: "db" };
    await gate.review(1);
    deployed.push(...batch);
    await gate.pause(1, () => false);
    tags["a"] = { role: "db" };
    expect([deployed, await gate.choose(["b"], 1, () => false)]).toEqual([["a"], expect.stringMatching(/^stopped/)]);
  },
);
