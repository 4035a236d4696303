import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import type { Member } from "../shared/member.ts";
import { exampleMember } from "../shared/schemas.ts";
import { DataDirectory } from "./data-directory.ts";
import { History, type HistoryFilter } from "./history.ts";
import { RememberedMembers } from "./remembered-members.ts";

const dayMs = 86_400_000;
let folder: string;
let path: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "serf-ts-"));
  path = join(folder, "history-messages.ndjson");
  return () => rmSync(folder, { recursive: true });
});

/** Opens the history. The tests never close one, so each call is like a start after `kill -9`. */
const open = (directory = new DataDirectory(folder)) =>
  new History(directory, { topicBytesMax: 10_000, ageMsMax: dayMs });
const send = (history: History, timeMs: number, payload = "") =>
  history.add("messages", { timeMs, kind: "user", name: "deploy", payload, lamportTime: 1 });
const times = (history: History, choice: HistoryFilter = {}) => history.find(choice).map(({ timeMs }) => timeMs);
const member = (name: string, status: string): Member => ({ ...exampleMember, name, status });

test("a partly written line in the dashboard history loses no earlier or later event", () => {
  const history = open();
  for (const timeMs of [1, 2]) send(history, timeMs);
  appendFileSync(path, '{"number":3,"eve\0\0');
  send(open(), 4);
  expect(times(open())).toEqual([4, 2, 1]);
});

test("a run that 1.1.0 has stored gets its facts, and is found by the words that the page shows", () => {
  const summary = "2 ok. The run has missed a. The run had 3 targets. Only 2 reported it.";
  const event = { timeMs: 1, kind: "run", name: "deploy", id: "1", state: "failed", summary, by: "claimed:root@web" };
  const lines = [
    { format: "serf-dashboard", version: 1 },
    { number: 1, event },
  ].map((one) => `${JSON.stringify(one)}\n`);
  writeFileSync(join(folder, "history-runs.ndjson"), lines.join(""));
  const history = open();
  const [found] = history.events({ text: "a was down, by root on web" });
  expect(found).toMatchObject(event);
  // This writes the file anew, with the facts.
  history.amend(1, found!);
  expect(open().events({ kind: ["run"] })).toMatchObject([{ ...event, facts: { counts: { ok: 2, unreachable: 1 } } }]);
});

test("routine events neither evict a failure from the history nor grow its file without limit", () => {
  const history = open();
  history.add("failures", { timeMs: 1, kind: "member-failed", members: [member("a", "failed")] });
  for (let timeMs = 2; timeMs <= 1_000; timeMs++) send(history, timeMs, "x".repeat(1_000));
  expect(readFileSync(path).length).toBeLessThan(300_000);
  const again = open();
  expect(times(again)).toEqual(times(history));
  expect(times(again, { until: 900 })).toEqual([1]);
  expect(again.droppedMs({})).toBe(times(again).at(-2)! - 1);
  expect(again.droppedMs({ topic: ["failures"] })).toBeUndefined();
});

test("expired history events are removed from disk", () => {
  const history = open();
  send(history, 1, "secret");
  send(history, dayMs);
  history.expire(dayMs + 2);
  expect(readFileSync(path, "utf8")).not.toContain("secret");
  expect(times(open())).toEqual([dayMs]);
});

test("a failed write of history events is reported, and the events are saved later", () => {
  const directory = new DataDirectory(folder);
  const history = open(directory);
  send(history, 1);
  rmSync(path);
  mkdirSync(path);
  send(history, 2);
  directory.repair();
  expect(directory.problem).toContain(path);
  rmSync(path, { recursive: true });
  directory.repair();
  expect(directory.problem).toBeUndefined();
  expect(times(open())).toEqual([2, 1]);
});

test("a history file of a newer format version is reported and left unchanged", () => {
  const text = '{"format":"serf-dashboard","version":2}\n';
  writeFileSync(path, text);
  const directory = new DataDirectory(folder);
  send(open(directory), 1);
  directory.repair();
  expect(directory.problem).toContain("unknown format or version");
  expect(readFileSync(path, "utf8")).toBe(text);
});

test("the dashboard remembers members that the agent has forgotten for a day, across restarts", () => {
  const roster = () => new RememberedMembers(new DataDirectory(folder));
  roster().recordChange({
    kind: "member-join",
    members: ["alive", "failed", "left"].map((status) => member(status, status)),
  });
  for (const nowMs of [0, dayMs]) {
    expect(roster().addForgottenMembers([], true, nowMs)).toMatchObject([{ name: "failed", unlistedSinceMs: 0 }]);
    expect(roster().missing).toEqual(["alive"]);
  }
  expect(roster().addForgottenMembers([], false, dayMs + 1)).toEqual([]);
  expect(roster().missing).toEqual([]);
});

test("a damaged line in the history is reported as dropped events", () => {
  send(open(), 1);
  expect(open().droppedMs({})).toBeUndefined();
  appendFileSync(path, "damaged\n");
  const history = open();
  expect(times(history)).toEqual([1]);
  expect(history.droppedMs({})).toBeGreaterThan(1);
});

const checks = [{ member: "a", name: "api", result: "exit code 2", output: "too many clients" }];

test("checks that are added to an event are saved with it, and keep its place", () => {
  const history = open();
  const event = { timeMs: 1, kind: "member-update", members: [member("a", "alive")] } as const;
  const number = history.add("health", event);
  history.add("health", { ...event, timeMs: 2 });
  history.amend(number, { ...event, checks });
  for (const one of [history, open()]) {
    expect(times(one)).toEqual([2, 1]);
    expect(times(one, { text: "too many" })).toEqual([1]);
  }
});

test("a history of version 0.3.0 opens whole, and is found by new and by former words", () => {
  const members = [{ ...member("web-2", "alive"), tags: { "svc.api": "9000:down" } }];
  const tagChanges = [{ tag: "svc.api", from: "9000:up", to: "9000:down" }];
  const record = JSON.stringify({ number: 1, event: { timeMs: 1, kind: "member-update", members, tagChanges } });
  const text = `{"format":"serf-dashboard","version":1}\n{"droppedMs":0}\n${record}\n`;
  writeFileSync(join(folder, "history-health.ndjson"), text);
  const history = open();
  expect(history.droppedMs({})).toBeUndefined();
  for (const text of ["api on web-2 is down", "changed tags: svc.api 9000:up"])
    expect(history.find({ text }).map(({ json }) => json)).toEqual([record]);
});

test("the history lists events by their time, and its pages have each event once", () => {
  const history = new History();
  for (const timeMs of [20, 30, 10, 30]) history.add("messages", { timeMs, kind: "missed" });
  const after = (before?: number) => history.list({ before }).map(({ number }) => number);
  expect([after(), after(2), after(1), after(3), after(9)]).toEqual([[4, 2, 1, 3], [1, 3], [3], [], [4, 2, 1, 3]]);
});
