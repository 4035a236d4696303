/** Which recorded processes the plugin `process` ends at its start. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findProcess } from "../../../src/host/processes/processes.ts";
import { endOrphans, recordProcesses } from "../../../src/plugins/built-in/process/orphans.ts";

test.runIf(process.platform === "linux").each([
  { title: "is killed if it ignores its stop signal", survives: false },
  { title: "is left alone after a boot", boot: "another", survives: true },
  { title: "is left alone if only its id matches", started: "0", survives: true },
])("a killed agent's process $title", async ({ boot, started, survives }) => {
  const folder = await mkdtemp(join(tmpdir(), "serf-ts-orphans-"));
  const child = spawn("sh", ["-c", "trap '' TERM; echo; exec sleep 100"], { detached: true });
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await rm(folder, { recursive: true });
  });
  await once(child.stdout, "data");
  const context = {
    dataDirectory: async () => folder,
    logger: { ...console, warn: () => undefined },
    options: { programs: [], readyTag: "" },
    signal: new AbortController().signal,
  };
  await recordProcesses(context, [{ name: "web", pid: child.pid }]);
  const file = join(folder, "processes.json");
  const saved = JSON.parse(await readFile(file, "utf8"));
  saved.agent.started = "0";
  if (boot) saved.boot = boot;
  if (started) saved.processes[0].started = started;
  await writeFile(file, JSON.stringify(saved));

  await endOrphans(context, 100);
  expect(findProcess(child.pid!) !== undefined).toBe(survives);
});
