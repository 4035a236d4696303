import { expect, test } from "vitest";
import { HealthGate } from "./health-gate.ts";

type Tags = Record<string, string>;

function setUp(tags: Record<string, Tags>, deployed: string[] = []) {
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
    noteWait: () => {},
  });
  return { gate, failing, fallen };
}

test.each(["serf run -drain", ""])(
  "a drain with the reason '%s' that still shows does not make the last instance a free choice",
  async (reason) => {
    const tags: Record<string, Tags> = { a: { "svc.web": "80:up" }, b: { "svc.web": "80:up" } };
    const { gate } = setUp(tags);
    expect(await gate.choose(["a"], 1, () => false)).toEqual(["a"]);
    Object.assign(tags, { a: { "svc.web": "80:up", "serf.maint": reason }, b: { "svc.web": "80:down" } });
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

test("a run that gives its members another role reaches the last one", async () => {
  const tags: Record<string, Tags> = { a: { role: "blue" }, b: { role: "blue" } };
  const deployed: string[] = [];
  const { gate } = setUp(tags, deployed);
  deployed.push(...(await gate.choose(["a", "b"], 1, () => false)));
  tags["a"] = { role: "green" };
  expect(await gate.choose(["b"], 1, () => false)).toEqual(["b"]);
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
