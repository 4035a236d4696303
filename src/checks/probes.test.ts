import { expect, test } from "vitest";
import type { ProcessResult } from "../base/program-options.ts";
import { probeCommand } from "./probes.ts";

test.each([
  [{ exitCode: 0 }, false, "passed"],
  [{ exitCode: 0, timedOut: true }, false, "failed"],
  [{ exitCode: 1 }, false, "failed"],
  [{ exitCode: 1 }, true, "warning"],
  [{ exitCode: 2 }, true, "failed"],
])("a command check that ends with %j and has nagios=%s counts as %s", async (ending, nagios, level) => {
  const shell = async () => ({ signal: null, timedOut: false, stdout: "", stderr: "", ...ending }) as ProcessResult;
  expect((await probeCommand({ shell }, "check", { nagios, timeoutMs: 1 })).level).toBe(level);
});
