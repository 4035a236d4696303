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
