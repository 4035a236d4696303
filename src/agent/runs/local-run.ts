/** One run on this node: its script, its time limit, and the wait for its checks. */

import { formatDuration } from "../../base/duration.ts";
import { messageOf } from "../../base/errors.ts";
import type { Host, Timer } from "../../base/host.ts";
import { type RunRecord, type RunRequest, resultRecord, runRecord } from "../../rpc/runs.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import type { EventScript } from "../scripts/event-handler.ts";
import type { StartedScript, startScript } from "../scripts/script-run.ts";
import { recordOutputBytesMax } from "./run-messages.ts";

export interface LocalRunDeps {
  readonly host: Pick<Host, "clock" | "timers" | "logger">;
  readonly startScript: typeof startScript;
  self(): SerfMember;
  readonly health: {
    checks(): Promise<readonly unknown[]>;
    /** Counts only checks that begin after the call. */
    untilPassed(signal: AbortSignal): Promise<{ passed: boolean; checks: number; problem: string }>;
  };
}

export interface RunOrder {
  readonly request: RunRequest;
  readonly handler: EventScript;
  /** The name of the calling member. */
  readonly from: string;
  readonly payload: Uint8Array;
  /** Sends a record to the caller. Returns false to hold further output until `resume`. */
  send(record: RunRecord): boolean;
}

export class LocalRun {
  readonly name: string;
  /** The number of targets of the whole run. */
  readonly targets: number;
  /** Resolves with the result, which has the end of the output. Never rejects. */
  readonly ended: Promise<RunRecord>;
  private readonly deps: LocalRunDeps;
  private readonly script: StartedScript;
  private readonly checking = new AbortController();
  private timer: Timer | undefined;

  constructor(order: RunOrder, deps: LocalRunDeps) {
    const { request, handler, from, payload, send } = order;
    this.name = request.Name;
    this.targets = Math.max(1, request.Targets);
    this.deps = deps;
    send(runRecord("started"));
    const trigger = { kind: "run", name: request.Name, id: request.ID, from, payload } as const;
    this.script = deps.startScript(handler.script, trigger, deps.self(), {
      detached: true,
      outputBytesMax: recordOutputBytesMax,
      onOutput: (chunk) => {
        let hasRoom = true;
        for (let at = 0; at < chunk.length; at += recordOutputBytesMax)
          hasRoom = send(runRecord("output", { Output: chunk.subarray(at, at + recordOutputBytesMax) }));
        return hasRoom;
      },
    });
    this.ended = this.conclude(order);
  }

  resume(): void {
    this.script.resume();
  }

  /** Allows the agent to exit. The script continues. */
  abandon(): void {
    this.timer?.cancel();
    this.checking.abort();
    this.script.unref();
  }

  private async conclude({ request, handler, send }: RunOrder): Promise<RunRecord> {
    const { clock } = this.deps.host;
    const startedMs = clock.monotonicMs();
    let result = await this.awaitScript(Math.min(request.TimeoutMs || Infinity, handler.limits?.timeoutMs ?? Infinity));
    if (result.Status === "ok" && request.HealthTimeoutMs > 0) {
      send(runRecord("checking"));
      const problem = await this.awaitChecks(request.HealthTimeoutMs).catch(messageOf);
      if (problem !== undefined) result = { ...result, Status: "failed", Reason: problem };
    }
    return { ...result, DurationMs: Math.round(clock.monotonicMs() - startedMs), Targets: this.targets };
  }

  private async awaitScript(limitMs: number): Promise<RunRecord> {
    let isLate = false;
    const stop = (): void => {
      isLate = true;
      this.script.stop();
    };
    if (limitMs < Infinity) this.timer = this.deps.host.timers.after(limitMs, stop);
    const { exitCode = -1, output, outputBytes, problem } = await this.script.ended;
    this.timer?.cancel();
    const kept = { Cut: outputBytes > output.length, Output: output };
    if (isLate) return resultRecord("timeout", `time limit of ${formatDuration(limitMs)} exceeded`, kept);
    return resultRecord(problem === undefined ? "ok" : "failed", problem ?? "", { ...kept, ExitCode: exitCode });
  }

  /** Resolves with the problem, if there is one. */
  private async awaitChecks(limitMs: number): Promise<string | undefined> {
    const { health, host } = this.deps;
    if (this.checking.signal.aborted) return "the agent stopped before its checks passed";
    this.timer = host.timers.after(limitMs, () => this.checking.abort());
    const { passed, checks, problem } = await health
      .untilPassed(this.checking.signal)
      .finally(() => this.timer?.cancel());
    if (!passed) return `not healthy after ${formatDuration(limitMs)}: ${problem}`;
    return checks === 0 ? "the checks were removed during the run" : undefined;
  }
}
