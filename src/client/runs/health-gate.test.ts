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
