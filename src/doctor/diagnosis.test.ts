import { expect, test } from "vitest";
import type { AgentMember } from "../rpc/agent-member.ts";
import type { PathFacts, SelfReport } from "../rpc/examination.ts";
import { diagnosisOf } from "./diagnosis.ts";

const names = ["a", "b", "c", "d"];
const versions = { delegateCurrent: 5 } as AgentMember["versions"];
const surroundings = { outsideSeeds: [], hasMemberSeed: false, failed: [], unmet: [], isLeftAlone: false };
const healthy = {
  version: "1.1.0",
  keys: ["k"],
  healthScore: 0,
  queued: 0,
  faults: [],
  flaps: [],
  overTcp: [],
  surroundings,
};

/** Diagnoses a cluster of four members that have tested all paths between them. The doctor asks "a". */
function diagnoseWith(
  ofB: Partial<SelfReport>,
  ofPath: (from: string, to: string) => Partial<PathFacts> = () => ({}),
  tags = {},
) {
  const path = (from: string, to: string): PathFacts => ({ to, tcp: "ok", detail: "", udp: true, ...ofPath(from, to) });
  const examinations = names.map((name) => {
    if (name === "a") return { name, report: { ...healthy, paths: [] } };
    const paths = names.filter((to) => to !== name).map((to) => path(name, to));
    return { name, path: path("a", name), report: { ...healthy, paths, ...(name === "b" && ofB) } };
  });
  const members = names.map((name, port) => ({ name, address: "10.0.0.1", port, status: "alive", tags, versions }));
  return diagnosisOf({ nowMs: 0, agent: "a", stats: {}, members, examinations, silent: [], keyCounts: undefined })
    .findings;
}

function findingsWith(...facts: Parameters<typeof diagnoseWith>) {
  return diagnoseWith(...facts).map(({ id, members }) => `${id} ${members}`);
}

test.each<[string, Partial<SelfReport>, string[]]>([
  ["one lost probe and one restart are no problem", { healthScore: 3, flaps: [{ name: "c", count: 1 }] }, []],
  ["a bad health score means overload", { healthScore: 4 }, ["overloaded b"]],
  ["a long queue means overload", { queued: 2_000 }, ["overloaded b"]],
  ["a fallback stream shows blocked UDP that the tests missed", { overTcp: ["c"] }, ["udp-blocked b,c"]],
  ["a fault of an unknown kind is a problem", { faults: [{ kind: "constructor", detail: "" }] }, ["other b"]],
  ["an agent before 1.1.0 gets one finding", { version: "1.0.0" }, ["members-older b"]],
  ["an early agent gets that finding too", { version: "0.1.0", surroundings: undefined }, ["members-older b"]],
  ["another version is noted", { version: "2.0.0" }, ["mixed-versions a,b,c,d"]],
])("in the doctor's findings, %s", (_, report, expected) => {
  expect(findingsWith(report)).toEqual(expected);
});

test("the doctor attributes a firewall to the member behind it, and a network without UDP to all members", () => {
  expect(findingsWith({}, (from, to) => ({ udp: from !== "c" && to !== "c" }))).toEqual(["udp-blocked c"]);
  expect(findingsWith({}, (from) => (from === "c" ? { tcp: "refused" } : {}))).toEqual(["tcp-blocked c"]);
  expect(findingsWith({}, () => ({ udp: false }))).toEqual(["udp-blocked a,b,c,d"]);
});

test("the doctor reports only the maintenance for a check that fails during maintenance", () => {
  const faults = [{ kind: "check-failed", detail: "" }];
  expect(findingsWith({ faults })).toEqual(["check-failed b"]);
  expect(findingsWith({ faults }, undefined, { "serf.maint": "" })).toEqual(["maintenance a,b,c,d"]);
});
