/**
 * One run on this node, from the end of its drain to its result. The run's record has all that the agent needs to take
 * the run over after a restart.
 *
 *     running ──► restarting ──► checking ──► done
 */

import { messageOf } from "../../base/errors.ts";
import { formatDuration } from "../../base/go/duration.ts";
import { describeRedirect } from "../../checks/redirect-remark.ts";
import { bootIdentity } from "../../host/processes/processes.ts";
import { runHealthTimeoutMsDefault, runReasons } from "../../rpc/runs.ts";
import type { Drains } from "../../services/own/drains.ts";
import type { InstanceChecks } from "../../services/own/instance-checks.ts";
import type { OwnInstances } from "../../services/own/own-instances.ts";
import type { FormerPoolsAndUrls, OwnVersions } from "../../services/own/own-versions.ts";
import type { AgentHealth, HealthVerdict } from "../services/health.ts";
import type { ScriptEnding } from "./adopted-script.ts";
import type { ReportProgress } from "./answers.ts";
import type { DeployUrls } from "./deploy-urls.ts";
import { Cutover, type CutoverDeps, scopeOfCutover } from "./local-cutover.ts";
import type { StoredRun } from "./run-records.ts";
import {
  mayBeEndedByShutdown,
  ok,
  type RunOutcome,
  RunScript,
  type RunScriptDeps,
  type ScriptRequest,
} from "./run-script.ts";

export interface LocalRunDeps extends RunScriptDeps, Pick<CutoverDeps, "readSources"> {
  readonly drains: Drains;
  readonly instances: CutoverDeps["instances"] &
    Pick<OwnInstances, "announce" | "expectFailures" | "requiredChecks" | "instancesOf" | "reportedServices">;
  readonly checks: CutoverDeps["checks"] & Pick<InstanceChecks, "checkAgain">;
  readonly versions: Pick<OwnVersions, keyof OwnVersions>;
  readonly urls: Pick<DeployUrls, keyof DeployUrls>;
  readonly health: Pick<AgentHealth, "checks" | "untilPassed">;
}

type RunStart =
  | ({ readonly kind: "new"; readonly former?: FormerPoolsAndUrls } & ScriptRequest)
  /** The script was started before the agent restarted. `isReady` resolves when the agent has all its checks. */
  | { readonly kind: "takeover"; readonly isReady: Promise<void> };

/**
 * After a failed script, a drained node waits at most this long for new results of its health checks. Then the drain
 * ends, and only instances that still work return to their pools.
 */
const checksAfterFailureMsMax = 5_000;
/** After the script of a start-first deploy, how long the agent waits for the old instances to disappear. */
const removalMsMax = 5_000;
const pollMs = 100;

export class LocalRun {
  readonly record: StoredRun;
  /** Undefined unless the run is a deploy. */
  readonly cutover: Cutover | undefined;
  private readonly deps: LocalRunDeps;
  private readonly report: ReportProgress;
  private readonly script: RunScript;
  /** Fires when the run is cancelled, or the agent stops. */
  private readonly interruption = new AbortController();
  /** Whether the agent would find this run again after a restart. */
  private isSaved = false;
  private isHandedOver = false;

  constructor(record: StoredRun, deps: LocalRunDeps, report: ReportProgress = () => true) {
    this.record = record;
    this.deps = deps;
    this.report = report;
    this.script = new RunScript(record, deps);
    this.cutover = record.deploy && new Cutover(record, deps);
  }

  get outputSoFar(): Uint8Array {
    return this.script.outputSoFar;
  }

  /** Performs a run or deploy on this node. Resolves when the record has the result, or never if the agent stops. */
  async perform(start: RunStart): Promise<void> {
    const { record } = this;
    const { drains, instances, versions } = this.deps;
    const isDrained = record.plan.drainMs > 0;
    const stopExpectingFailures =
      isDrained || record.deploy ? instances.expectFailures(record.id, record.deploy?.service) : undefined;

    // Stop the drain from lapsing. Even if the caller disconnects now, the instances must get no requests while the
    // script replaces them.
    if (isDrained) drains.keep(record.id);

    // Before the script: save the record, and mark the service's version as unknown.
    let outcome = start.kind === "new" ? await this.saveFirstRecord() : ok;
    if (start.kind === "new" && outcome === ok) outcome = refuseOnError(() => this.prepareScript(start.former));

    // Run the script. With -wait-restart, also wait for the agent's restart.
    if (outcome === ok) outcome = await (start.kind === "new" ? this.runScript(start) : this.adoptScript(start));

    // After the script, even if it has failed: the instances must pass their health checks again.
    if (hasScriptStarted(outcome) && record.cutover) outcome = await this.verifyCutover(outcome);
    if (hasScriptStarted(outcome)) outcome = await this.recheckHealth(outcome);
    // Fail the deploy if the new instance has crashed. Health checks alone would miss a crash loop, because the
    // instance passes its checks after each restart.
    if (outcome === ok && record.cutover?.crashedId)
      outcome = {
        status: "failed",
        code: "unhealthy",
        reason: `the new instance ${record.cutover.crashedId} has crashed after the cutover`,
      };

    // Return the instances to their pools, and record the new version. An instance whose check fails stays out.
    drains.end(record.id);
    stopExpectingFailures?.();
    if (outcome === ok) outcome = this.confirmVersion();
    else if (record.isFirst || (record.cutover && !wasInterrupted(record, outcome)))
      refuseOnError(() => versions.restoreVersion(record));
    if (isDrained || record.deploy) await this.announceTags();

    this.saveResult(outcome);
  }

  resume(): void {
    this.script.resume();
  }

  /** Stops the script, and ends all waits. Set `record.cancelledBy` before you call it. */
  cancel(): void {
    this.interruption.abort();
    if (this.record.phase === "running") this.script.stop();
  }

  /** Allows the agent to exit. The script continues. Returns whether the restarted agent can take the run over. */
  handOver(): boolean {
    this.isHandedOver = true;
    this.interruption.abort();
    this.script.detach();
    this.record.wasHandedOver = true;
    void this.deps.records.save(this.record);
    return this.isSaved;
  }

  /** Saves the record before the script. Resolves to `ok` if the script may start. */
  private async saveFirstRecord(): Promise<RunOutcome> {
    const { record } = this;
    const { host, records } = this.deps;
    record.boot = records.hasFolder ? bootIdentity() : "";
    record.scriptMs = host.clock.wallMs();
    // The script starts even if the record cannot be saved: the script may be meant to free a full disk.
    const isOnDisk = await records.saveFirst(record);
    if (!isOnDisk && record.plan.restartMs > 0)
      return { status: "refused", reason: "-wait-restart needs a record in data_dir, which cannot be written" };
    this.isSaved = isOnDisk || records.lastingFiles(record) !== undefined;
    await this.haltIfStopping();
    return this.outcomeIfCancelled("skipped") ?? ok;
  }

  private prepareScript(former: FormerPoolsAndUrls | undefined): void {
    const { cutover, deploy, id } = this.record;
    this.deps.versions.markVersionUnknown(this.record, { sparesOld: cutover !== undefined, ...(deploy && former) });
    if (cutover) this.deps.drains.restore(id, scopeOfCutover(cutover));
  }

  private async runScript(request: ScriptRequest): Promise<RunOutcome> {
    const { record, script } = this;
    this.reportPhase("started");
    let ending: ScriptEnding | undefined;
    try {
      ending = await script.start(request, this.report, this.isSaved);
    } catch (error) {
      return { status: "refused", reason: messageOf(error) };
    }
    await this.haltIfStopping();
    const outcome = script.outcomeOf(ending);
    const mayBeRebooting = outcome === ok || (!record.isLate && mayBeEndedByShutdown(ending));
    return record.plan.restartMs > 0 && mayBeRebooting ? this.awaitRestart(outcome) : outcome;
  }

  private async adoptScript({ isReady }: Extract<RunStart, { kind: "takeover" }>): Promise<RunOutcome> {
    this.isSaved = true;
    this.record.phase = "running";
    // The instance may have recovered since. If it still fails, the script asks for it again.
    if (!this.record.wasHandedOver) delete this.record.failedCheck;
    const ending = await this.script.adopt();
    await this.haltIfStopping();
    this.script.addLateOutput();
    await isReady;
    const outcome = this.script.outcomeOf(ending);
    if (outcome.code !== "script-failed" || this.record.wasHandedOver || this.record.failedCheck) return outcome;
    // A script that needs its agent fails without it. That says nothing about the script or the deployed version.
    return { status: "failed", code: "lost", reason: `the agent died while the script ran: ${outcome.reason}` };
  }

  /** Waits for the agent's restart. A restart ends this process, so this resolves only after a timeout or a cancel. */
  private async awaitRestart(scriptOutcome: RunOutcome): Promise<RunOutcome> {
    const { restartMs } = this.record.plan;
    this.record.phase = "restarting";
    this.reportPhase("restarting");
    await this.wait(restartMs);
    await this.haltIfStopping();
    const missed: RunOutcome = {
      status: "failed",
      reason: `the agent did not restart within ${formatDuration(restartMs)}`,
    };
    return this.outcomeIfCancelled("failed") ?? (scriptOutcome === ok ? missed : scriptOutcome);
  }

  /**
   * Turns a script's success into a failure unless the script has cut over and removed the old instances. Old instances
   * that remain would be reported as running the new version.
   */
  private async verifyCutover(scriptOutcome: RunOutcome): Promise<RunOutcome> {
    const { record } = this;
    const { readSources, versions } = this.deps;
    const { service } = record.deploy!;
    const cutover = this.cutover!;
    const isDone = record.cutover!.phase === "done";
    await readSources(service);
    const waits = () => scriptOutcome === ok && isDone && cutover.remainingOldIds.length > 0;
    for (let waitedMs = 0; waits() && waitedMs < removalMsMax; waitedMs += pollMs) await this.wait(pollMs);
    await this.haltIfStopping();
    cutover.recheckDrainedInstances();
    if (scriptOutcome !== ok) return scriptOutcome;
    if (!isDone) {
      // Mark the service's version as unknown, because the script may have replaced the old instances in place.
      refuseOnError(() => versions.markVersionUnknown(record));
      const reason = `${service} is in start_first, but the script has succeeded without "serf cutover". Call that after the start of the new instances`;
      return { status: "failed", reason };
    }
    const left = cutover.remainingOldIds.join(", ");
    const reason = `the script has left the old instances ${left}. It must stop and deregister those that "serf cutover" prints`;
    return left === "" ? ok : { status: "failed", reason };
  }

  private async recheckHealth(scriptOutcome: RunOutcome): Promise<RunOutcome> {
    const { deploy, plan } = this.record;
    const isDrained = plan.drainMs > 0;
    const waits = isDrained || (scriptOutcome === ok && plan.healthMs > 0);
    if (waits) this.beginChecking(scriptOutcome);
    this.deps.checks.checkAgain(isDrained ? "after a drained script" : "after a script", deploy?.service);
    return waits ? this.awaitHealth(scriptOutcome) : scriptOutcome;
  }

  /** Enters the phase "checking". After a failed script, the caller gets no report of it: the result follows soon. */
  private beginChecking(scriptOutcome: RunOutcome): void {
    this.record.phase = "checking";
    if (scriptOutcome === ok) this.reportPhase("checking");
  }

  /** Waits for the health checks. If the script has failed, its failure stays the result, whatever the checks show. */
  private async awaitHealth(scriptOutcome: RunOutcome): Promise<RunOutcome> {
    if (scriptOutcome === ok) return this.awaitChecks(this.record.plan.healthMs || runHealthTimeoutMsDefault);
    await this.awaitChecks(checksAfterFailureMsMax);
    return scriptOutcome;
  }

  private async awaitChecks(limitMs: number): Promise<RunOutcome> {
    const { record } = this;
    const { health, serf } = this.deps;
    const failed = (reason: string): RunOutcome => ({ status: "failed", reason });
    const waitEnded = new AbortController();
    void this.wait(limitMs, waitEnded.signal).then(() => waitEnded.abort());
    const allowsMaintenance = record.wasInMaintenance || record.plan.drainMs > 0;
    let verdict: HealthVerdict;
    try {
      verdict = await health.untilPassed(waitEnded.signal, allowsMaintenance, record.deploy?.service, record.returning);
    } catch (error) {
      return failed(messageOf(error));
    } finally {
      waitEnded.abort();
    }
    await this.haltIfStopping();
    const cancelled = this.outcomeIfCancelled("failed");
    if (cancelled !== undefined) return cancelled;
    if (serf.state !== "alive")
      return { status: "unknown", code: "lost", reason: "the agent stopped before its checks passed" };
    if (!verdict.passed) {
      const cause = record.deploy ? (await this.deps.readSources(record.deploy.service)).problem : "";
      const reason = `not healthy after ${formatDuration(limitMs)}: ${verdict.problem}${cause && ` (${cause})`}`;
      return { status: "failed", code: "unhealthy", reason };
    }
    return verdict.checks === 0 && record.plan.healthMs > 0 ? failed("the checks were removed during the run") : ok;
  }

  private confirmVersion(): RunOutcome {
    const { cutover, deploy } = this.record;
    const { instances, versions } = this.deps;
    try {
      const redirectRemark = deploy && describeRedirect(instances.requiredChecks(deploy.service));
      const remarks = [versions.saveVersion(this.record), cutover?.remark, redirectRemark, this.describeUncheckedUrl()];
      return { status: "ok", reason: remarks.filter(Boolean).join("; ") };
    } catch (error) {
      return { status: "failed", reason: `the new version runs, but cannot be noted: ${messageOf(error)}` };
    }
  }

  /** Returns a remark if an invalid label has kept this deploy from checking a URL, or "". */
  private describeUncheckedUrl(): string {
    const { deploy, plan } = this.record;
    if (deploy === undefined || plan.healthMs === 0) return "";
    if (this.deps.instances.instancesOf(deploy.service).some((one) => one.url)) return "";
    const { urlProblem } = this.cutover!;
    return urlProblem && `no URL was checked: ${urlProblem}`;
  }

  private async announceTags(): Promise<void> {
    // A timeout is ignored, because the node has set the tags and continues to gossip them.
    if (this.deps.serf.state === "alive") await this.deps.instances.announce().catch(() => undefined);
  }

  private saveResult({ status, code = status, reason }: RunOutcome): void {
    const { record } = this;
    const { host, records } = this.deps;
    const durationMs = Math.max(0, Math.round(host.clock.wallMs() - record.startedMs));
    Object.assign(record, { phase: "done", status, code, reason, durationMs });
    this.script.saveOutput();
    void records.save(record);
  }

  /** Returns the outcome of a run that has been cancelled, and otherwise undefined. */
  private outcomeIfCancelled(status: "skipped" | "failed"): RunOutcome | undefined {
    const { cancelledBy } = this.record;
    return cancelledBy === "" ? undefined : { status, code: "cancelled", reason: runReasons.cancelledBy + cancelledBy };
  }

  /**
   * Resolves immediately, unless the agent is stopping. In that case it never resolves, which halts `perform` before it
   * writes a result. The restarted agent takes the run over, and decides the result.
   */
  private haltIfStopping(): Promise<void> {
    const { phase } = this.record;
    const isPastScript = phase === "checking" || phase === "restarting";
    const isLeftToNextProcess = isPastScript && this.isSaved && this.deps.serf.state !== "alive";
    return this.isHandedOver || isLeftToNextProcess ? new Promise(() => undefined) : Promise.resolve();
  }

  /** Waits for this time, or until the run is interrupted or `signal` fires. */
  private wait(ms: number, signal?: AbortSignal): Promise<void> {
    const signals = signal === undefined ? [this.interruption.signal] : [this.interruption.signal, signal];
    return new Promise((resolve) => {
      if (signals.some(({ aborted }) => aborted)) return resolve();
      const end = (): void => {
        timer.cancel();
        for (const one of signals) one.removeEventListener("abort", end);
        resolve();
      };
      const timer = this.deps.host.timers.after(ms, end);
      for (const one of signals) one.addEventListener("abort", end);
    });
  }

  private reportPhase(kind: "started" | "restarting" | "checking"): void {
    this.report({ kind, run: this.record, isSaved: this.isSaved });
  }
}

/**
 * Whether the script was cancelled, timed out or was killed by a signal (an exit code below 0 or above 128). Such a
 * script could not clean up, so instances that it has started may still appear.
 */
function wasInterrupted({ cancelledBy, exitCode, isLate }: StoredRun, outcome: RunOutcome): boolean {
  return hasScriptStarted(outcome) && (cancelledBy !== "" || isLate || exitCode < 0 || exitCode > 128);
}

function hasScriptStarted({ status }: RunOutcome): boolean {
  return status !== "refused" && status !== "skipped";
}

/** Calls `step`. Returns `ok`, or a refusal with the message of the error that it throws. */
function refuseOnError(step: () => void): RunOutcome {
  try {
    step();
    return ok;
  } catch (error) {
    return { status: "refused", reason: messageOf(error) };
  }
}
