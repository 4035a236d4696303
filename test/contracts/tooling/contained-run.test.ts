import { existsSync, readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const script = new URL("../../../scripts/contained-run.mjs", import.meta.url);
/** Leaves a server in a session of its own, as plugins do. */
const careless = `
const server = require("node:child_process").spawn("sleep", ["60"], { detached: true, stdio: "ignore" });
console.log(JSON.stringify({ pid: server.pid, folder: process.env.TMPDIR, agent: process.env.SERF_RPC_ADDR }));`;

test.skipIf(process.platform !== "linux").for([
  { end: "a failure", code: 3 },
  { end: "SIGINT", code: 130 },
])("a contained test run removes its own processes and files after $end, and no others", async ({ end, code }) => {
  const bystander = new RunningProcess("sleep", ["60"], { title: "bystander" });
  onTestFinished(() => bystander.kill());
  const program = JSON.stringify(end === "SIGINT" ? careless : `${careless} process.exit(3)`);
  const main = `process.exitCode = await (await import("${script}")).runContained("-e", ${program})`;
  const env = { SERF_RPC_ADDR: "the user's agent" };
  const run = new RunningProcess(process.execPath, ["--input-type=module", "-e", main], { title: "run", env });
  const { pid, folder, agent } = await waitFor(() => JSON.parse(run.stdout), { what: "the server", witnesses: [run] });
  if (end === "SIGINT") run.signal(end);

  expect(await run.exited).toBe(code);
  expect([runs(pid), existsSync(folder), agent]).toEqual([false, false, undefined]);
  expect(runs(bystander.pid)).toBe(true);
});

/** A process that has ended has no command line, even before it is reaped. */
function runs(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`).length > 0;
  } catch {
    return false;
  }
}
