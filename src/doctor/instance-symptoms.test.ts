import { describe, expect, test } from "vitest";
import type { AgentMember } from "../rpc/agent-member.ts";
import { diagnosisOf } from "./diagnosis.ts";

const blue = { service: "shop", id: "blue", port: 1, verdict: "up" } as const;
const green = { ...blue, id: "green", port: 2 };
const tags = { "serf.instances": "x", "svc.shop": "1:up" };
const healthy = { keys: [], healthScore: 0, queued: 0, faults: [], flaps: [], overTcp: [], paths: [] };

/** Returns the evidence of the finding `id`. The doctor asks "a". "b" has the instances. */
function evidenceOf(id: string, ofB: Partial<AgentMember>) {
  const a = { name: "a", address: "10.0.0.1", port: 1, status: "alive", tags: {}, versions: {} } as AgentMember;
  const members = [a, { ...a, name: "b", port: 2, tags, ...ofB }];
  const examinations = [{ name: "a", report: { ...healthy, version: "1.1.0" } }];
  const { findings } = diagnosisOf({
    agent: "a",
    nowMs: 0,
    stats: {},
    members,
    examinations,
    silent: [],
    keyCounts: undefined,
  });
  return findings.find((one) => one.id === id)?.evidence.join("\n");
}

test("the doctor reports a service whose available instances all have the weight 0", () => {
  const idle = { ...blue, weight: 0 };
  expect(evidenceOf("weight-zero", { instances: [idle, { ...green, verdict: "down" }] })).toContain("of shop");
  expect(evidenceOf("weight-zero", { tags: { "svc.shop": "1", weight: "0" } })).toContain("of shop");
  expect(evidenceOf("weight-zero", { instances: [idle, green] })).toBeUndefined();
  expect(evidenceOf("weight-zero", { tags: { "svc.shop": "1", weight: "0", "serf.maint": "" } })).toBeUndefined();
});

test("the doctor names an instance that a balancer cannot reach, but not one that it reaches or is about to add", () => {
  const b = { name: "b", address: "10.0.0.2", port: 1, status: "alive", tags, versions: {} } as unknown as AgentMember;
  const members = [{ ...b, instances: [blue, green, { ...blue, id: "new", port: 3 }] }];
  const routes = [{ isReachable: true }, { isReachable: false }, { state: "missing" as const }].map((found, at) => {
    return { pool: "shop", service: "shop", endpoint: `10.0.0.2:${at + 1}`, state: "routed" as const, ...found };
  });
  const readers = [{ name: "nginx", state: "known" as const, problem: "", routes }];
  const facts = { agent: "b", nowMs: 0, stats: {}, members, examinations: [], silent: [], keyCounts: undefined };
  const { findings } = diagnosisOf({ ...facts, routes: [{ member: "lb", isBehind: false, readers }] });
  expect(findings.find(({ id }) => id === "instance-unreachable")?.evidence).toEqual([
    "b: nginx on lb cannot reach 10.0.0.2:2 of shop/green",
  ]);
  const alone = [{ ...readers[0]!, routes: routes.slice(1) }];
  const outage = diagnosisOf({ ...facts, routes: [{ member: "lb", isBehind: false, readers: alone }] });
  expect(outage.findings.find(({ id }) => id === "instance-unreachable")?.evidence).toEqual([
    "b: nginx on lb cannot reach 10.0.0.2:2 of shop/green, and its pool has no other server that works",
  ]);
});

test("the doctor reports a list that cannot be fetched, but not one that is being replaced", () => {
  expect(evidenceOf("instances-unfetched", { outdated: "refused" })).toBe("b: a cannot fetch its list: refused");
  expect(evidenceOf("instances-unexamined", { outdated: "" })).toContain("has not arrived");
  for (const id of ["instances-unfetched", "instances-unexamined"])
    expect(evidenceOf(id, { outdated: "", instances: [blue] })).toBeUndefined();
});

test("hundreds of failing instances of a member without a report take one line", () => {
  const instances = Array.from({ length: 300 }, (_, i) => ({ ...blue, id: `i${i}`, verdict: "down" as const }));
  expect(evidenceOf("check-failed", { instances })).toMatch(/^b: shop\/i0, .* and 295 more are down$/);
});

describe("versions of a service", () => {
  const id = "service-versions-differ";
  const having = (version: string, more = {}) => ({ instances: [{ ...blue, tags: { version }, ...more }] });
  const findingOf = (...all: readonly Partial<AgentMember>[]) => {
    const common = { address: "10.0.0.1", status: "alive", tags, versions: {} };
    const members = all.map((one, i) => ({ ...common, name: "abcd"[i], port: i, ...one }) as AgentMember);
    const facts = { agent: "a", nowMs: 0, stats: {}, members, examinations: [], silent: [], keyCounts: undefined };
    return diagnosisOf(facts).findings.find((one) => one.id === id);
  };

  test("the doctor shows who has which version or none, and chooses no version", () => {
    expect(findingOf(having("1.2"), having("1.1"), having("1.2"), { tags: { "svc.shop": "1" } })).toMatchObject({
      severity: "problem",
      evidence: ["a, c: shop 1.2", "b: shop 1.1", "d: shop without a version"],
      remedy: expect.stringContaining("Run serf deploy shop 1.2 or serf deploy shop 1.1."),
    });
  });

  test("the doctor quotes a version for the shell", () => {
    expect(findingOf(having("$(id)'\x1b"), having("1"))?.evidence[0]).toBe(
      String.raw`a: shop '$(id)'\'''$(printf '\33')''`,
    );
  });

  test.each<[string, Partial<AgentMember>]>([
    ["has the same version", having("1.2")],
    ["has failed", { ...having("1.1"), status: "failed" }],
    ["has another service", having("1.1", { service: "blog" })],
    ["has a list that has not arrived", { outdated: "" }],
    ["has a drained instance", having("1.1", { maintenance: "serf run -drain" })],
    ["is drained", { ...having("1.1"), tags: { ...tags, "serf.maint": "serf run -drain" } }],
  ])("the doctor reports nothing if the second member %s", (_, second) => {
    expect(findingOf(having("1.2"), second)).toBeUndefined();
  });

  test("other maintenance, and the deploy of another service, do not hide mixed versions", () => {
    const blog = having("1", { service: "blog", maintenance: "serf run -drain" });
    expect(findingOf(having("1.2"), having("1.1", { maintenance: "disk" }), blog)?.members).toEqual(["a", "b"]);
  });

  test("the tag version of a member is not the version of its services", () => {
    expect(findingOf(...["1", "2"].map((version) => ({ tags: { "svc.shop": "1", version } })))).toBeUndefined();
  });
});

test("the doctor's remedy for a disabled balancer plugin is to enable it, and not force-leave", () => {
  const problem = "the plugin is disabled, and its balancer runs";
  const readers = [{ name: "haproxy", state: "silent" as const, problem, routes: [], isBalancer: true }];
  const facts = { agent: "lb", nowMs: 0, stats: {}, members: [], examinations: [], silent: [], keyCounts: undefined };
  const { findings } = diagnosisOf({ ...facts, survey: [{ member: "lb", isBehind: false, readers }] });
  const remedies = findings.flatMap(({ id, remedy }) => (id === "pools-unexamined" ? remedy : []));
  expect(remedies).toEqual([expect.stringMatching(/^(?!.*force-leave).*serf plugin enable NAME/)]);
});
