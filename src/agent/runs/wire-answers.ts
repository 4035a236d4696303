/**
 * Translates a target's steps and answers to and from the wire format, which released versions depend on.
 *
 * On the wire, the answers "reserved", "renewed", "draining" and "released" all have the status "skipped". Callers tell
 * them apart by the text of the reason, so these texts must not change.
 */

import { encodeFormerPools } from "../../rpc/former-pools.ts";
import { type RunFacts, type RunRecord, type RunRequest, resultRecord, runReasons, runRecord } from "../../rpc/runs.ts";
import { encodeProbes } from "../../rpc/url-probes.ts";
import type { RunProgress, RunStep, StateBeforeDeploy, TargetAnswer } from "./answers.ts";
import { newRecord, type StoredRun } from "./run-records.ts";

export function stepOf({ Action, Hold }: RunRequest): RunStep {
  if (Action !== "dry-run") return Action;
  return Hold ? "reserve" : "try";
}

export function encodeAnswer(answer: TargetAnswer): RunRecord {
  switch (answer.kind) {
    case "refused":
      return resultRecord("refused", answer.reason, {
        Cancelled: answer.stopsCaller === true,
        Targets: answer.targets ?? 0,
      });
    case "cancelled":
      return resultRecord("skipped", runReasons.cancelledBy + answer.by, { Cancelled: true });
    case "tried":
      return resultRecord("skipped", describeReadiness(answer), encodeStateBeforeDeploy(answer.former));
    case "reserved":
      return resultRecord(answer.hasVersion ? "ok" : "skipped", describeReadiness(answer), {
        ...encodeStateBeforeDeploy(answer.former),
        Nonce: answer.nonce,
      });
    case "renewed":
      return resultRecord("skipped", runReasons.held);
    case "draining":
      return resultRecord("skipped", runReasons.draining, { DurationMs: Math.floor(answer.lastedMs) });
    case "undrained":
      return resultRecord("skipped", "not drained");
    case "probed":
      return resultRecord("ok", "", encodeProbes(answer.probes));
    case "released":
      return resultRecord("skipped", runReasons.released);
    case "reservation":
      return encodeReservation(answer);
    case "run":
      return encodeRun(answer);
    case "no-record":
      return resultRecord("unknown", `${runReasons.noRecord}: it did not start here, or the agent has forgotten it`);
    case "listed":
      return resultRecord("ok", "", {
        Deploys: answer.restartable.map((one) => ({
          Handler: one.handler,
          Service: one.service,
          Version: one.version,
        })),
      });
  }
}

export function encodeProgress(progress: RunProgress): RunRecord {
  if (progress.kind === "output") return runRecord("output", { Output: progress.bytes });
  return runRecord(progress.kind, { Run: { ...encodeRunFacts(progress.run, false), Saved: progress.isSaved } });
}

function describeReadiness({ hasVersion }: { readonly hasVersion: boolean }): string {
  return hasVersion ? runReasons.hasVersion : runReasons.wouldRun;
}

function encodeStateBeforeDeploy(former: StateBeforeDeploy | undefined): Partial<RunRecord> {
  if (former === undefined) return {};
  return {
    Deployed: {
      ...encodeFormerPools(former.formerPools),
      Saved: former.isSaved,
      ...(former.startsFirst && { StartsFirst: true }),
      Version: former.version,
    },
  };
}

function encodeReservation({ reservation, phase }: Extract<TargetAnswer, { kind: "reservation" }>): RunRecord {
  const Run = { ...encodeRunFacts(newRecord(reservation, reservation.sinceMs), true), Phase: phase };
  const reason = phase === "draining" ? runReasons.draining : "waits for its turn";
  return resultRecord("unknown", reason, { Run, Targets: reservation.targets });
}

/** A run that is still in progress gets the status "unknown", and its phase is in `Run`. */
function encodeRun({ run, isHeld, output }: Extract<TargetAnswer, { kind: "run" }>): RunRecord {
  const common = {
    Cancelled: run.cancelledBy !== "",
    Run: encodeRunFacts(run, isHeld),
    Targets: run.targets,
    ...(output && { Cut: run.outputBytes > output.length, Output: output }),
  };
  if (run.phase !== "done") return resultRecord("unknown", runReasons.running, common);
  return resultRecord(run.status, run.reason, { ...common, DurationMs: run.durationMs, ExitCode: run.exitCode });
}

function encodeRunFacts(run: StoredRun, isHeld: boolean): RunFacts {
  const { deploy } = run;
  return {
    ...(deploy && {
      Deploy: {
        Force: deploy.force,
        ...(deploy.restart && { Restart: true }),
        Service: deploy.service,
        Version: deploy.version,
      },
    }),
    ...(deploy && deploy.former !== "" && { Former: deploy.former }),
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
    ...(run.hasRunSucceeded && { Succeeded: true }),
    User: run.user,
  };
}
