/**
 * The script of one run: starts it or adopts it after a restart of the agent, keeps its output, and limits its time.
 */

import { utf8Encode } from "../../base/bytes.ts";
import { formatDuration } from "../../base/go/duration.ts";
import type { Host, Timer } from "../../base/host.ts";
import { OutputTail } from "../../base/limits/output-tail.ts";
import { bootIdentity, describeSession } from "../../host/processes/processes.ts";
import type { RunResultCode } from "../../platform/run-codes.ts";
import { type RunStatus, runReasons } from "../../rpc/runs.ts";
import type { Serf } from "../../serf/serf.ts";
import { readNotes } from "../scripts/lasting-script.ts";
import { type startScript, survivorsText } from "../scripts/script-process.ts";
import { adoptScript, type FollowedScript, type ScriptEnding } from "./adopted-script.ts";
import type { ReportProgress } from "./answers.ts";
import { recordOutputBytesMax } from "./run-messages.ts";
import type { RunRecords, StoredRun } from "./run-records.ts";
import { createTokenMask } from "./run-token.ts";

export interface RunScriptDeps {
  readonly host: Pick<Host, "clock" | "timers" | "logger">;
  readonly records: RunRecords;
  readonly serf: Pick<Serf, "localMember" | "member" | "state">;
  readonly startScript: typeof startScript;
}

export interface ScriptRequest {
  readonly command: string;
  readonly payload: Uint8Array;
  /** The secret with which the script authenticates its cutover: see `run-token.ts`. Only a deploy has one. */
  readonly token?: string | undefined;
}

export interface RunOutcome {
  readonly status: RunStatus;
  /** Default: the status. */
  readonly code?: RunResultCode;
  readonly reason: string;
}

export const ok: RunOutcome = { status: "ok", reason: "" };

const saveOutputDelayMs = 2_000;
const missingOutputNotice = utf8Encode("[the agent was killed: output may be missing here]\n");

export class RunScript {
  private readonly record: StoredRun;
  private readonly deps: RunScriptDeps;
  private readonly output = new OutputTail(recordOutputBytesMax);
  private readonly maskToken = createTokenMask();
  private process: FollowedScript | undefined;
  private outputTimer: Timer | undefined;
  private limitTimer: Timer | undefined;

  constructor(record: StoredRun, deps: RunScriptDeps) {
    this.record = record;
    this.deps = deps;
  }

  get outputSoFar(): Uint8Array {
    return this.output.bytes();
  }

  /** Resolves when the script has ended. With `savesOutput`, its output reaches the disk while it runs. */
  start(
    { command, payload, token }: ScriptRequest,
    report: ReportProgress,
    savesOutput: boolean,
  ): Promise<ScriptEnding | undefined> {
    const { id, name, from, signer, user, deploy } = this.record;
    const { host, records, serf } = this.deps;
    const input = deploy ? { service: deploy.service, payload: utf8Encode(`${deploy.version}\n`) } : { payload };
    const trigger = {
      kind: "run",
      name,
      id,
      from,
      signer,
      user,
      token,
      isRestart: deploy?.restart,
      isCatchUp: deploy?.catchUp,
      ...input,
    } as const;
    const onOutput = (printed: Uint8Array): boolean => {
      const chunk = this.maskToken(printed);
      this.addOutput(chunk);
      if (savesOutput) this.outputTimer ??= host.timers.after(saveOutputDelayMs, () => this.saveOutput());
      let hasRoom = true;
      for (let at = 0; at < chunk.length; at += recordOutputBytesMax)
        hasRoom = report({ kind: "output", bytes: chunk.subarray(at, at + recordOutputBytesMax) });
      return hasRoom;
    };
    const options = { detached: true, lasting: records.lastingFiles(this.record), outputBytesMax: 0, onOutput };
    return this.awaitEnding(this.deps.startScript(command, trigger, serf.localMember, options));
  }

  /** Waits for a script from before the agent's restart. Resolves to how the script ended, or undefined if unknown. */
  async adopt(): Promise<ScriptEnding | undefined> {
    const { record } = this;
    const { records } = this.deps;
    const files = records.lastingFiles(record);
    const leader = files && (readNotes(files).leader ?? records.parentShellOf(record.id));
    const hasBooted = record.boot !== bootIdentity();
    this.output.append(records.readOutput(record.id));
    const noted = await this.awaitEnding(adoptScript(files, hasBooted ? undefined : leader));
    // If there is no notes file, as on systems other than Linux, the record may still have the script's exit code.
    const ending = noted ?? (record.exitCode === 0 ? { exitCode: 0, problem: undefined } : undefined);
    const hasRebootedAsPlanned = record.plan.restartMs > 0 && leader !== undefined && hasBooted && record.wasHandedOver;
    // With -wait-restart, a script may reboot its machine or container. The reboot kills the script before it can exit
    // with 0, so this ending counts as a success.
    return hasRebootedAsPlanned && mayBeEndedByShutdown(ending) ? { exitCode: undefined, problem: undefined } : ending;
  }

  /** Adds the output that an adopted script has printed while no agent read it. */
  addLateOutput(): void {
    const { record } = this;
    if (record.lateBytes > 0) return;
    const rest = this.maskToken(this.deps.records.readLateOutput(record.id));
    // The saved record can be older than the saved output, so its count of bytes may be too low.
    record.outputBytes = Math.max(record.outputBytes, this.output.totalBytes);
    for (const chunk of record.wasHandedOver ? [rest] : [missingOutputNotice, rest]) {
      this.addOutput(chunk);
      record.lateBytes += chunk.length;
    }
  }

  /** Returns the run's outcome for an ended script. Records the script's exit code or surviving processes. */
  outcomeOf(ending: ScriptEnding | undefined): RunOutcome {
    const { record } = this;
    if (record.isLate || record.cancelledBy !== "") return this.outcomeOfStopped(ending);
    if (ending === undefined)
      return { status: "unknown", code: "lost", reason: "the agent restarted, and the script has left no exit code" };
    record.exitCode = ending.exitCode ?? -1;
    return ending.problem === undefined ? ok : { status: "failed", code: "script-failed", reason: ending.problem };
  }

  resume(): void {
    this.process?.resume();
  }

  stop(): void {
    this.process?.stop();
  }

  /** Allows the agent to exit. The script continues. */
  detach(): void {
    this.limitTimer?.cancel();
    this.process?.unref();
    this.saveOutput();
  }

  saveOutput(): void {
    this.outputTimer?.cancel();
    this.outputTimer = undefined;
    this.deps.records.saveOutput(this.record.id, this.output.bytes());
  }

  private async awaitEnding(process: FollowedScript): Promise<ScriptEnding | undefined> {
    const { record } = this;
    const { host, records } = this.deps;
    const { timeoutMs } = record.plan;
    this.process = process;
    const stopAtLimit = (): void => {
      if (!process.stop()) return;
      record.isLate = true;
      void records.save(record);
    };
    const leftMs = Math.min(timeoutMs, Math.max(0, record.scriptMs + timeoutMs - host.clock.wallMs()));
    if (timeoutMs > 0) this.limitTimer = host.timers.after(leftMs, stopAtLimit);
    if (record.cancelledBy !== "") process.stop();
    const ending = await process.ended;
    this.limitTimer?.cancel();
    return ending;
  }

  private outcomeOfStopped(ending: ScriptEnding | undefined): RunOutcome {
    const { record } = this;
    const { cancelledBy, isLate, plan } = record;
    const why = isLate
      ? `time limit of ${formatDuration(plan.timeoutMs)} exceeded`
      : runReasons.cancelledBy + cancelledBy;
    const code = isLate ? "timeout" : "cancelled";
    if (!ending?.survives) return { status: isLate ? "timeout" : "failed", code, reason: why };
    const { session } = ending;
    if (session !== undefined) record.survivors = { session, names: describeSession(session) };
    const names = record.survivors ? `: ${record.survivors.names}` : "";
    return { status: "unknown", code, reason: `${why}, ${survivorsText}${names}` };
  }

  private addOutput(chunk: Uint8Array): void {
    this.output.append(chunk);
    this.record.outputBytes += chunk.length;
  }
}

/**
 * Whether a shutdown of the system may have ended the script: it left no exit code, or got SIGTERM. A shell reports
 * SIGTERM as the exit code 143.
 */
export function mayBeEndedByShutdown(ending: ScriptEnding | undefined): boolean {
  return ending === undefined || ending.signal === "SIGTERM" || ending.exitCode === 143;
}
