/** What a target tells about its runs. */

import { type RunFacts, type RunRecord, resultRecord, runReasons } from "../../rpc/runs.ts";
import type { Hold } from "./holds.ts";
import { newRecord, type StoredRun } from "./run-records.ts";

export function factsOf(run: StoredRun, isHeld: boolean): RunFacts {
  const { deploy } = run;
  return {
    ...(deploy && { Deploy: { Force: deploy.force, Service: deploy.service, Version: deploy.version } }),
    From: run.from,
    Held: isHeld,
    ID: run.id,
    LateBytes: run.lateBytes,
    Name: run.name,
    OutputBytes: run.outputBytes,
    Phase: run.phase === "done" ? "" : run.phase,
    Problem: run.problem,
    Saved: false,
    Signer: run.signer,
    Started: run.startedMs,
    User: run.user,
  };
}

/** Without the output. Callers of 0.3.0 know a run under way as "unknown". */
export function answerOf(run: StoredRun, isHeld: boolean): RunRecord {
  const common = { Cancelled: run.cancelledBy !== "", Run: factsOf(run, isHeld), Targets: run.targets };
  if (run.phase !== "done") return resultRecord("unknown", runReasons.running, common);
  return resultRecord(run.status, run.reason, { ...common, DurationMs: run.durationMs, ExitCode: run.exitCode });
}

/** For a target whose turn has not come. */
export function answerOfHold(hold: Hold, isDraining: boolean): RunRecord {
  const Run = { ...factsOf(newRecord(hold, hold.sinceMs), true), Phase: isDraining ? "draining" : "waiting" };
  return resultRecord("unknown", isDraining ? "draining" : "waits for its turn", { Run, Targets: hold.targets });
}
