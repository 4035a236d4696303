/** What loading the agent's bundle alone brings into a process: each module that is there before it is used is memory of every agent. */

import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { Sandbox } from "../../support/sandbox.ts";

const bundle = fileURLToPath(new URL("../../../dist/serf-agent.cjs", import.meta.url));
const needed = ["crypto", "dgram", "dns", "fs", "net", "os", "path", "perf_hooks", "util", "v8"];
const onlyWhenUsed = ["child_process", "fs/promises", "readline", "timers/promises", "vm", "worker_threads"];

test("the agent's bundle does not load rarely used Node.js modules at startup", () => {
  const broughtAnyway = modulesAfter(needed);
  const brought = modulesAfter([...needed, bundle]).filter((name) => !broughtAnyway.includes(name));
  expect(onlyWhenUsed.filter((name) => brought.includes(name))).toEqual([]);
});

const command = fileURLToPath(new URL("../../../dist/serf.cjs", import.meta.url));

test("the agent's bundle has its compiled code in the user's cache directory", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const caches = await sandbox.folder();
  execFileSync(process.execPath, [command, "validate"], { env: { ...process.env, XDG_CACHE_HOME: caches } });
  expect(readdirSync(join(caches, "serf-ts"))).toContain("serf-agent.cjs.validate");
});

/** Node's own modules that a process has loaded after these. */
function modulesAfter(required: readonly string[]): string[] {
  const script = `for (const path of ${JSON.stringify(required)}) require(path); console.log(process.moduleLoadList.join("\\n"))`;
  const output = execFileSync(process.execPath, ["-e", script], { encoding: "utf8" });
  return output.split("\n").map((line) => line.replace(/^NativeModule /, ""));
}
