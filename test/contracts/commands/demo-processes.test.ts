import { existsSync, mkdirSync, watch, writeFile, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { DemoProcesses } from "../../../src/cli/demo/processes.ts";

test("the demo's processes inherit no SERF_ variable, so they cannot reach the user's own cluster", async () => {
  const listVariables = "console.log(Object.keys(process.env).join());process.exit()";
  const NODE_OPTIONS = `--import=data:text/javascript,${listVariables}`;
  const processes = new DemoProcesses({ NODE_OPTIONS, LANG: "C", SERF_RETRY_JOIN: "127.0.0.1:1" });
  onTestFinished(() => processes.stop());
  const names: string[] = [];
  await processes.start(["agent"], (line) => names.push(...line.split(","))).ended;
  expect(names).toContain("LANG");
  expect(names).not.toContain("SERF_RETRY_JOIN");
});

test("the demo's folder is removed although another process adds a file during the removal", async () => {
  const processes = new DemoProcesses({});
  const member = join(processes.folder, "web-1");
  mkdirSync(member);
  // These files make the removal slow enough for the late file.
  for (let index = 0; index < 5_000; index++) writeFileSync(join(member, `${index}`), "");
  const watcher = watch(member).once("change", () => writeFile(join(member, "late"), "", () => undefined));
  onTestFinished(() => watcher.close());
  await processes.stop();
  expect(existsSync(processes.folder)).toBe(false);
});
