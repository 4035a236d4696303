import { expect, test } from "vitest";
import {
  type RunFacts,
  type RunRecord,
  type RunRequest,
  type RunStatus,
  resultRecord,
  runRequest,
} from "../../rpc/runs.ts";
import type { AgentLink } from "../connection.ts";
import { cancelRun, fetchRunLists, fetchRunReport } from "./past-runs.ts";

/** The answer of one of a run's two targets. */
function target(status: RunStatus, facts: Partial<RunFacts> = {}): RunRecord {
  return resultRecord(status, "", { Targets: 2, Run: { Name: "job", Phase: "", Problem: "", ...facts } as RunFacts });
}

function membersWith(answers: readonly RunRecord[], problem = "") {
  const open = (_: string, { Node }: RunRequest, listener: { record(record: unknown): void }) =>
    listener.record(answers[Number(Node)]);
  const selected = { nodes: Object.keys(answers), failed: new Set<string>(), problem, notes: [] };
  return { link: { open } as unknown as AgentLink, selected };
}

const ok = target("ok");
const silent = resultRecord("unreachable", "");
const missing = "The run had 2 targets. Only 1 reported it.";

test.each([
  ["ok", "all its targets are ok", [ok, silent, ok], ""],
  ["failed", "a target has failed", [ok, target("failed")], ""],
  [
    "failed",
    "its caller has seen a target fail that does not answer",
    [target("ok", { Ending: { NotOk: [{ Code: "lost", Node: "1", Status: "failed" }] } }), silent],
    missing,
  ],
  ["failed", "a target was skipped", [ok, target("skipped")], ""],
  ["failed", "a target has failed and another is unknown", [target("timeout"), target("unknown")], ""],
  ["failed", "its caller found a problem", [ok, target("ok", { Problem: "No pool." })], "No pool."],
  [
    "failed",
    "its caller found a problem and a target is missing",
    [target("ok", { Problem: "No pool." })],
    `No pool. ${missing}`,
  ],
  ["unknown", "a target was skipped after an unknown result", [target("unknown"), target("skipped")], ""],
  ["unknown", "a target does not answer", [ok, silent], missing],
  ["unknown", "a target is not a member any more", [ok], missing],
  ["unknown", "no member remembers it", [silent], "No member that answered remembers the run 1."],
  ["running", "its caller still holds a handler", [ok, target("ok", { Held: true })], ""],
  ["running", "a target waits for its checks", [ok, target("unknown", { Phase: "checking" })], ""],
])("a recalled run is %s if %s", async (state, _, answers, problem) => {
  const { link, selected } = membersWith(answers);
  expect(await fetchRunReport(link, "1", selected)).toMatchObject({ state, problem, ok: state === "ok" });
});

test("the report of a run with a missing target lists every silent member as unknown", async () => {
  const { link, selected } = membersWith([ok, silent]);
  expect(await fetchRunReport(link, "1", selected)).toMatchObject({
    name: "job",
    results: [{ status: "ok" }, { status: "unknown" }],
  });
});

const noRecord = resultRecord("unknown", "no record");

test.each([
  ["has returned", noRecord],
  ["is still silent", silent],
])("the report of a run lists only its targets if the one that it has missed %s", async (_, missed) => {
  const { link, selected } = membersWith([
    noRecord,
    missed,
    target("ok", { Problem: "The run has missed 1." }),
    silent,
  ]);
  expect(await fetchRunReport(link, "1", selected)).toMatchObject({
    ok: false,
    state: "failed",
    problem: `The run has missed 1. ${missing}`,
    results: [
      { node: "1", status: "unknown" },
      { node: "2", status: "ok" },
    ],
  });
});

test("the report of a run lists all members if the missed ones do not explain each missing record", async () => {
  const oneOfThree = { ...target("ok", { Problem: "The run has missed 1." }), Targets: 3 };
  const { link, selected } = membersWith([noRecord, noRecord, oneOfThree, silent]);
  expect((await fetchRunReport(link, "1", selected)).results).toHaveLength(4);
});

test("the members that a caller of 1.1.0 has missed were down, if they explain each missing record", async () => {
  const { link, selected } = membersWith([target("ok", { Problem: "The run has missed 1." }), silent]);
  expect((await fetchRunReport(link, "1", selected)).targets).toEqual({
    count: 2,
    nodes: ["0", "1"],
    unreported: [{ node: "1", status: "unreachable", code: "was-down" }],
  });
});

const Scope = { Filtered: true, Nodes: ["0", "1"] };
const lost = { Code: "lost", Node: "1", Status: "unknown" };

test.each([
  ["unknown", "has not reported the end", { Scope }],
  ["ok", "has seen no failure", { Scope, Ending: { NotOk: [] } }],
  ["lost", "has lost it", { Scope, Ending: { NotOk: [lost] } }],
  ["lost", "has lost it, and had too many targets to name", { Scope: { Filtered: true }, Ending: { NotOk: [lost] } }],
])("a target without a record has the code %s if the caller %s", async (code, _, facts) => {
  const { link, selected } = membersWith([target("ok", facts), silent, noRecord]);
  expect(await fetchRunReport(link, "1", selected)).toMatchObject({
    ok: false,
    targets: { nodes: ["0", "1"], isFiltered: true, unreported: [{ node: "1", code }] },
    results: [{ status: "ok" }, { status: "unknown" }],
  });
});

test("a problem keeps its facts if its sentence is reworded", async () => {
  const Ending = { NotOk: [], Problem: { Code: "service-fault", Fault: "no pool" } };
  const { link, selected } = membersWith([target("ok", { Ending, Problem: "The run has missed 1." }), ok]);
  expect((await fetchRunReport(link, "1", selected)).problems).toMatchObject([
    { code: "service-fault", fault: "no pool" },
  ]);
});

test("the report of a run explains why no member was asked", async () => {
  const { link, selected } = membersWith([], "No member matches.");
  expect(await fetchRunReport(link, "1", selected)).toMatchObject({ ok: false, problem: "No member matches." });
});

const stopped = { ...target("failed"), Cancelled: true };

test.each([
  ["succeeds", "all targets have stopped", [stopped, silent, stopped]],
  ["fails", "a target refuses", [stopped, target("refused")]],
  ["fails", "a script may still run", [stopped, { ...stopped, Status: "unknown" }]],
  ["fails", "a target does not answer", [stopped, silent]],
  ["fails", "no member knows it", [silent]],
])("cancelling a run %s if %s", async (outcome, _, answers) => {
  const { link, selected } = membersWith(answers);
  expect((await cancelRun(link, runRequest("cancel", "1"), selected)).ok).toBe(outcome === "succeeds");
});

test("one member's record cannot change the version of the others' run", async () => {
  const deployed = (Version: string) => ({
    ...target("ok", { ID: "1", Deploy: { Force: false, Service: "shop", Version } }),
    Type: "entry",
  });
  const open = (_: string, { Node }: RunRequest, listener: { record(record: unknown): void }) =>
    [deployed(Node === "a" ? "9" : "2"), ok].map((record) => listener.record(record));
  const { runs } = await fetchRunLists({ open } as unknown as AgentLink, ["a", "b"]);
  expect(runs.find(({ results }) => results.some(({ node }) => node === "b"))?.deploy?.version).toBe("2");
});
