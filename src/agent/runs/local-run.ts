/**
 * One run on this node, from the start of its script to its result. Its record has all that the next process of the agent needs to
 * carry on.
 *
 *     running ──► restarting ──► checking ──► done
 */

import { utf8Encode } from "../../base/bytes.ts";
import { formatDuration } from "../../base/duration.ts";
import { messageOf } from "../../base/errors.ts";
import type { Host, Timer } from "../../base/host.ts";
import { OutputTail } from "../../base/output-tail.ts";
import { bootIdentity, describeSession } from "../../host/processes.ts";
import { type RunRecord, type RunStatus, runHealthTimeoutMsDefault, runReasons, runRecord } from "../../rpc/runs.ts";
import type { Serf } from "../../serf/serf.ts";
import { readNotes } from "../scripts/lasting-script.ts";
import { type startScript, survivorsText } from "../scripts/script-process.ts";
import type { OwnTags } from "../services/own-tags.ts";
import { adoptScript, type FollowedScript, type ScriptEnding } from "./adopted-script.ts";
import type { OwnVersions } from "./own-versions.ts";
import { factsOf } from "./run-answers.ts";
import { recordOutputBytesMax } from "./run-messages.ts";
import type { RunRecords, StoredRun } from "./run-records.ts";

export interface LocalRunDeps {
  readonly host: Pick<Host, "clock" | "timers" | "logger">;
  readonly records: RunRecords;
  readonly tags: Pick<OwnTags, "announce" | "beginDrain" | "endDrain" | "forgetVerdicts" | "recheck">;
  readonly versions: Pick<OwnVersions, keyof OwnVersions>;
  readonly serf: Pick<Serf, "localMember" | "state">;
  readonly startScript: typeof startScript;
  readonly health: {
    checks(): Promise<readonly unknown[]>;
    /** Counts only checks that begin after the call. */
    untilPassed(
      signal: AbortSignal,
      allowsMaintenance: boolean,
      service?: string,
    ): Promise<{ passed: boolean; checks: number; problem: string }>;
  };
}

/** Sends a record to the caller. Returns false to hold further output until `resume`. */
export type Send = (record: RunRecord) => boolean;
type Outcome = readonly [status: RunStatus, reason: string];

const ok: Outcome = ["ok", ""];
const saveOutputMs = 2_000;
/** After a failed script, a drained node waits this long for fresh verdicts. */
const verdictMs = 5_000;
const gapMark = utf8Encode("[the agent was killed: output may be missing here]\n");

export class LocalRun {
  readonly record: StoredRun;
  private readonly deps: LocalRunDeps;
  private readonly output = new OutputTail(recordOutputBytesMax);
  /** Fires when the run is cancelled, or the agent stops. */
  private readonly interruption = new AbortController();
  private send: Send = () => true;
  private script: FollowedScript | undefined;
  private outputTimer: Timer | undefined;
  private limitTimer: Timer | undefined;
  /** The next process of the agent finds this run. */
  private isSaved = false;
  private isAbandoned = false;

  constructor(record: StoredRun, deps: LocalRunDeps) {
    this.record = record;
    this.deps = deps;
  }

  get outputSoFar(): Uint8Array {
    return this.output.bytes();
  }

  /** Resolves when the record has the result, or never if the agent stops first. */
  async begin(script: string, payload: Uint8Array, send: Send): Promise<void> {
    this.send = send;
    await this.finish(await this.perform(script, payload).catch((error): Outcome => ["refused", messageOf(error)]));
  }

  /** As `begin`, for a run of a former process. `isReady` resolves when the agent has all its checks. */
  async carryOn(isReady: Promise<void>): Promise<void> {
    const { record } = this;
    const { records } = this.deps;
    this.isSaved = true;
    const files = records.lastingFiles(record);
    const leader = files && (readNotes(files).leader ?? records.leaderOf(record.id));
    const hasBooted = record.boot !== bootIdentity();
    this.output.append(records.output(record.id));
    record.phase = "running";
    const noted = await this.follow(adoptScript(files, hasBooted ? undefined : leader));
    // Where scripts leave no notes, the former process may have seen the exit.
    const ending = noted ?? (record.exitCode === 0 ? { exitCode: 0, problem: undefined } : undefined);
    if (record.lateBytes === 0) this.addLateOutput(records.rest(record.id));
    // The end of the system or the container has ended the script, as its reboot does.
    const isRebooted =
      record.plan.restartMs > 0 && leader !== undefined && hasBooted && record.wasHandedOver && isCutOff(ending);
    await isReady;
    await this.finish(
      await this.afterScript(this.judge(isRebooted ? { exitCode: undefined, problem: undefined } : ending)),
    );
  }

  resume(): void {
    this.script?.resume();
  }

  /** The record already says who has cancelled it. */
  cancel(): void {
    this.interruption.abort();
    if (this.record.phase === "running") this.script?.stop();
  }

  /** Allows the agent to exit. The script continues. Returns whether the next process gets its result. */
  abandon(): boolean {
    const { record } = this;
    this.isAbandoned = true;
    this.interruption.abort();
    this.limitTimer?.cancel();
    this.script?.unref();
    this.saveOutput();
    record.wasHandedOver = true;
    void this.deps.records.save(record);
    return this.isSaved;
  }

  private async perform(script: string, payload: Uint8Array): Promise<Outcome> {
    const { record } = this;
    const { host, records } = this.deps;
    const { restartMs } = record.plan;
    record.boot = records.hasFolder ? bootIdentity() : "";
    record.scriptMs = host.clock.wallMs();
    // A full disk must not keep out the script that frees it.
    const isOnDisk = await records.saveFirst(record);
    if (!isOnDisk && restartMs > 0)
      return ["refused", "-wait-restart needs a record in data_dir, which cannot be written"];
    this.isSaved = isOnDisk || records.lastingFiles(record) !== undefined;
    await this.unlessStopping();
    if (record.cancelledBy !== "") return ["skipped", runReasons.cancelledBy + record.cancelledBy];
    this.deps.versions.doubt(record);
    this.tell("started");
    const ending = await this.follow(this.start(script, payload));
    const outcome = this.judge(ending);
    const awaitsRestart = restartMs > 0 && (outcome === ok || (!record.isLate && isCutOff(ending)));
    return this.afterScript(awaitsRestart ? await this.awaitRestart(outcome) : outcome);
  }

  private start(script: string, payload: Uint8Array): FollowedScript {
    const { id, name, from, signer, user, deploy } = this.record;
    const { host, records, serf } = this.deps;
    const input = deploy ? { service: deploy.service, payload: utf8Encode(`${deploy.version}\n`) } : { payload };
    return this.deps.startScript(script, { kind: "run", name, id, from, signer, user, ...input }, serf.localMember, {
      detached: true,
      lasting: records.lastingFiles(this.record),
      outputBytesMax: 0,
      onOutput: (chunk) => {
        this.addOutput(chunk);
        if (this.isSaved) this.outputTimer ??= host.timers.after(saveOutputMs, () => this.saveOutput());
        let hasRoom = true;
        for (let at = 0; at < chunk.length; at += recordOutputBytesMax)
          hasRoom = this.send(runRecord("output", { Output: chunk.subarray(at, at + recordOutputBytesMax) }));
        return hasRoom;
      },
    });
  }

  private async follow(script: FollowedScript): Promise<ScriptEnding | undefined> {
    const { record } = this;
    const { host, records } = this.deps;
    const { timeoutMs } = record.plan;
    this.script = script;
    const stop = (): void => {
      if (!script.stop()) return;
      record.isLate = true;
      void records.save(record);
    };
    const leftMs = Math.min(timeoutMs, Math.max(0, record.scriptMs + timeoutMs - host.clock.wallMs()));
    if (timeoutMs > 0) this.limitTimer = host.timers.after(leftMs, stop);
    if (record.cancelledBy !== "") script.stop();
    const ending = await script.ended;
    this.limitTimer?.cancel();
    await this.unlessStopping();
    return ending;
  }

  private judge(ending: ScriptEnding | undefined): Outcome {
    const { record } = this;
    const { cancelledBy, isLate, plan } = record;
    if (isLate || cancelledBy !== "") {
      const why = isLate
        ? `time limit of ${formatDuration(plan.timeoutMs)} exceeded`
        : runReasons.cancelledBy + cancelledBy;
      if (!ending?.survives) return [isLate ? "timeout" : "failed", why];
      const { session } = ending;
      if (session !== undefined) record.survivors = { session, names: describeSession(session) };
      return ["unknown", `${why}, ${survivorsText}${record.survivors ? `: ${record.survivors.names}` : ""}`];
    }
    if (ending === undefined) return ["unknown", "the agent restarted, and the script has left no exit code"];
    record.exitCode = ending.exitCode ?? -1;
    return ending.problem === undefined ? ok : ["failed", ending.problem];
  }

  /** Resolves only if the restart does not come. */
  private async awaitRestart(outcome: Outcome): Promise<Outcome> {
    const { record } = this;
    record.phase = "restarting";
    this.tell("restarting");
    await this.wait(record.plan.restartMs);
    await this.unlessStopping();
    if (record.cancelledBy !== "") return ["failed", runReasons.cancelledBy + record.cancelledBy];
    return outcome === ok
      ? ["failed", `the agent did not restart within ${formatDuration(record.plan.restartMs)}`]
      : outcome;
  }

  private async afterScript(outcome: Outcome): Promise<Outcome> {
    const { record } = this;
    const { drainMs, healthMs } = record.plan;
    if (drainMs === 0 && (outcome !== ok || healthMs === 0)) {
      this.deps.tags.recheck(record.deploy?.service);
      return outcome;
    }
    record.phase = "checking";
    if (outcome === ok) this.tell("checking");
    if (drainMs > 0) this.deps.tags.forgetVerdicts(record.deploy?.service);
    const limitMs = outcome === ok ? healthMs || runHealthTimeoutMsDefault : verdictMs;
    const checked = await this.awaitChecks(limitMs).catch((error): Outcome => ["failed", messageOf(error)]);
    return outcome === ok ? checked : outcome;
  }

  private async awaitChecks(limitMs: number): Promise<Outcome> {
    const { record } = this;
    const { health, serf } = this.deps;
    const over = new AbortController();
    void this.wait(limitMs, over.signal).then(() => over.abort());
    const { passed, checks, problem } = await health
      .untilPassed(over.signal, record.wasInMaintenance || record.plan.drainMs > 0, record.deploy?.service)
      .finally(() => over.abort());
    await this.unlessStopping();
    if (record.cancelledBy !== "") return ["failed", runReasons.cancelledBy + record.cancelledBy];
    if (serf.state !== "alive") return ["unknown", "the agent stopped before its checks passed"];
    if (!passed) return ["failed", `not healthy after ${formatDuration(limitMs)}: ${problem}`];
    return checks === 0 && record.plan.healthMs > 0 ? ["failed", "the checks were removed during the run"] : ok;
  }

  /** A service whose check has not passed stays out of its pools by that check. */
  private async finish(outcome: Outcome): Promise<void> {
    const { record } = this;
    const { host, records, serf, tags } = this.deps;
    tags.endDrain(record.id);
    const [status, reason] = outcome === ok ? this.confirm() : outcome;
    if (record.plan.drainMs > 0 || record.deploy) {
      // After a timeout, the node has the tags and continues to send them.
      if (serf.state === "alive") await tags.announce().catch(() => undefined);
    }
    const durationMs = Math.max(0, Math.round(host.clock.wallMs() - record.startedMs));
    Object.assign(record, { phase: "done", status, reason, durationMs });
    this.saveOutput();
    void records.save(record);
  }

  private confirm(): Outcome {
    try {
      return ["ok", this.deps.versions.confirm(this.record)];
    } catch (error) {
      return ["failed", `the new version runs, but cannot be noted: ${messageOf(error)}`];
    }
  }

  /** Stays pending if the next process of the agent has to decide. */
  private unlessStopping(): Promise<void> {
    const { phase } = this.record;
    const isLeaving =
      this.isSaved && this.deps.serf.state !== "alive" && (phase === "checking" || phase === "restarting");
    return this.isAbandoned || isLeaving ? new Promise(() => undefined) : Promise.resolve();
  }

  /** Ends early at an interruption, or when `signal` fires. */
  private wait(ms: number, signal?: AbortSignal): Promise<void> {
    const signals = signal === undefined ? [this.interruption.signal] : [this.interruption.signal, signal];
    return new Promise((resolve) => {
      if (signals.some(({ aborted }) => aborted)) return resolve();
      const timer = this.deps.host.timers.after(ms, resolve);
      for (const one of signals) one.addEventListener("abort", () => resolve(timer.cancel()), { once: true });
    });
  }

  private tell(type: "started" | "restarting" | "checking"): void {
    this.send(runRecord(type, { Run: { ...factsOf(this.record, false), Saved: this.isSaved } }));
  }

  private addOutput(chunk: Uint8Array): void {
    this.output.append(chunk);
    this.record.outputBytes += chunk.length;
  }

  private addLateOutput(rest: Uint8Array): void {
    const { record } = this;
    // The record on the disk can be older than the output there.
    record.outputBytes = Math.max(record.outputBytes, this.output.totalBytes);
    for (const chunk of record.wasHandedOver ? [rest] : [gapMark, rest]) {
      this.addOutput(chunk);
      record.lateBytes += chunk.length;
    }
  }

  private saveOutput(): void {
    this.outputTimer?.cancel();
    this.outputTimer = undefined;
    this.deps.records.saveOutput(this.record.id, this.output.bytes());
  }
}

/** Whether the script may have ended only because the system shuts down. */
function isCutOff(ending: ScriptEnding | undefined): boolean {
  return ending === undefined || ending.problem === "signal: terminated" || ending.exitCode === 143;
}
