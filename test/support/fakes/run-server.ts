/** The target's end of runs with the handler "job", without a data directory, checks or real scripts. */

import { RunRecords } from "../../../src/agent/runs/run-records.ts";
import { RunServer } from "../../../src/agent/runs/run-server.ts";
import { RunTarget, type RunTargetDeps } from "../../../src/agent/runs/run-target.ts";

export function runServer(given: Pick<RunTargetDeps, "host" | "serf" | "startScript">): RunServer {
  const ignore = () => {};
  const deps: RunTargetDeps = {
    records: new RunRecords("", ignore),
    tags: { announce: async () => {}, beginDrain: ignore, endDrain: ignore, forgetVerdicts: ignore },
    scripts: () => [{ filter: { event: "run", name: "job" }, script: "job" }],
    health: { checks: async () => [], untilPassed: () => Promise.reject(new Error("no checks")) },
    isInMaintenance: () => false,
    ...given,
  };
  return new RunServer(new RunTarget(deps, Promise.resolve()), () => true);
}
