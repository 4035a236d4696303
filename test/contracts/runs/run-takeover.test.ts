/** The verdict on a run of a former process of the agent, from its record and the notes of its script. */

import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, test } from "vitest";
import { LocalRun } from "../../../src/agent/runs/local-run.ts";
import type { StoredRun } from "../../../src/agent/runs/run-records.ts";
import { FakeRecords, TargetBench } from "../../support/fakes/run-server.ts";

const folder = mkdtempSync(join(tmpdir(), "serf-ts-takeover-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** The first line of the notes. No process can have this ID. */
const began = `99999999 (sh) S${" 1".repeat(19)}\n`;
const rebooted = { boot: "earlier", wasHandedOver: true };
const plan = { drainMs: 0, timeoutMs: 0, restartMs: 0, healthMs: 0 };

/** Without notes, the system is one where scripts leave none. */
function findRun(notes: string | undefined, facts: Partial<StoredRun>) {
  const records = new FakeRecords();
  const bench = new TargetBench(records);
  bench.start({ RestartTimeoutMs: 60_000 });
  if (notes !== undefined) {
    const path = join(mkdtempSync(join(folder, "run-")), "notes");
    writeFileSync(path, notes);
    records.lastingFiles = () => ({ notes: path, rest: "", label: "" });
  }
  return { bench, run: new LocalRun({ ...records.get("1")!, ...facts }, bench.deps) };
}

test.concurrent.for<[string, string, string | undefined, Partial<StoredRun>]>([
  ["ok", "a reboot has ended its script", began, rebooted],
  ["ok", "a reboot has sent SIGTERM to its script", `${began}Terminated\nexit 143\n`, rebooted],
  ["ok", "its script has exited with 143 at a reboot", `${began}exit 143\n`, rebooted],
  ["ok", "the former process saw its script succeed", undefined, { exitCode: 0 }],
  ["failed", "its script has failed before a reboot", `${began}exit 1\n`, rebooted],
  ["failed", "its script was killed before a reboot", `${began}Killed\nexit 137\n`, rebooted],
  ["failed", "its script has exited with 143 without a reboot", `${began}exit 143\n`, { wasHandedOver: true }],
  ["failed", "it was cancelled before a reboot", began, { ...rebooted, cancelledBy: "ann" }],
  ["timeout", "it was late before a reboot", began, { ...rebooted, isLate: true }],
  ["unknown", "its script had not begun at a reboot", "", rebooted],
  ["unknown", "the machine has crashed", began, { boot: "earlier" }],
  ["unknown", "it did not wait for the reboot", began, { ...rebooted, plan }],
])("a run that an agent takes over is %s if %s", async ([status, _, notes, facts], { expect }) => {
  const { run } = findRun(notes, facts);
  await run.perform({ kind: "takeover", isReady: Promise.resolve() });
  expect(run.record).toMatchObject({ phase: "done", status });
});

test.concurrent.for([
  ["was killed", {}, "lost", "the agent died while the script ran: exit status 1"],
  [
    "was killed as an instance started",
    { failedCheck: { Result: "refused" } },
    "lost",
    "the agent died while the script ran: exit status 1",
  ],
  ["has shut down", { wasHandedOver: true }, "script-failed", "exit status 1"],
] as const)(
  "a script that fails after its agent %s gets the right code",
  async ([_, facts, code, reason], { expect }) => {
    const { run } = findRun(`${began}exit 1\n`, facts);
    await run.perform({ kind: "takeover", isReady: Promise.resolve() });
    expect(run.record).toMatchObject({ status: "failed", code, reason });
  },
);

test.concurrent("a run that an agent takes over is judged only when the agent has all its checks", async ({
  expect,
}) => {
  const { bench, run } = findRun(`${began}exit 0\n`, { plan: { ...plan, healthMs: 1_000 }, phase: "restarting" });
  const ready = new EventEmitter();
  bench.checks.checks = 0;
  const ended = run.perform({ kind: "takeover", isReady: once(ready, "ready").then(() => undefined) });
  await expect.poll(() => run.record.lateBytes, { timeout: 20_000 }).toBeGreaterThan(0);
  expect(run.record.phase).toBe("running");
  bench.checks.checks = 1;
  ready.emit("ready");
  await ended;
  // The result of `abandon` tells whether a further restart would find the run.
  expect([run.record.status, run.handOver()]).toEqual(["ok", true]);
});

test.skipIf(process.platform !== "linux").concurrent.for([
  ["stops its script", {}, "SIGTERM"],
  ["spares a process that has its script's ID after a reboot", rebooted, "SIGKILL"],
] as const)("an agent that takes over a cancelled run %s", async ([_, facts, signal], { expect, onTestFinished }) => {
  const script = spawn("sleep", ["30"], { detached: true, stdio: "ignore" });
  onTestFinished(() => void script.kill("SIGKILL"));
  const exited = once(script, "exit");
  const { run } = findRun(readFileSync(`/proc/${script.pid}/stat`, "latin1"), { ...facts, cancelledBy: "ann" });
  await run.perform({ kind: "takeover", isReady: Promise.resolve() });
  script.kill("SIGKILL");
  expect(await exited).toEqual([null, signal]);
});

test.concurrent("a run that an agent takes over keeps its earlier output", async ({ expect }) => {
  const { bench, run } = findRun(began, rebooted);
  bench.deps.records.saveOutput("1", Uint8Array.of(7));
  await run.perform({ kind: "takeover", isReady: Promise.resolve() });
  expect([...run.outputSoFar]).toEqual([7]);
});
