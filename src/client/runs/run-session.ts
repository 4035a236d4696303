/** The state that all steps of one run share: its connections, its request, its stop signals, and its callbacks. */

import { setMaxListeners } from "node:events";
import { messageOf } from "../../base/errors.ts";
import { sleepUnlessAborted } from "../../host/sleep.ts";
import type { RunProblem, RunStop } from "../../platform/run-codes.ts";
import { type RunRecord, type RunRequest, runHealthTimeoutMsDefault, runWaitMsMax } from "../../rpc/runs.ts";
import type { RpcConnection } from "../connection.ts";
import { describePlainRun } from "./report.ts";
import { buildRunRequest, type RunSpec } from "./run-spec.ts";
import type { SideLink } from "./side-link.ts";
import type { RunNotice, RunProgress } from "./types.ts";

export class RunSession {
  /** The run's main connection to the local agent. It carries the scripts' output, and never reconnects. */
  readonly connection: RpcConnection;
  readonly side: SideLink;
  readonly spec: RunSpec;
  unsignedRequest: RunRequest;
  /** The request for the targets. It equals `unsignedRequest` until `sign` is called. */
  request: RunRequest;
  /** Set if the targets' sites have replaced the default of `healthTimeoutMs`. */
  siteHealthTimeoutMs: number | undefined;
  /** The first problem of the whole run. */
  problem: RunProblem | undefined;
  /** The number of targets whose result has changed from ok to failed. */
  lateFailures = 0;
  hasWarnedOfOutage = false;
  private hasWarnedOfPlainRun = false;
  private readonly stopController = new AbortController();
  private readonly detachController = new AbortController();
  /** The number of `onProgress` calls whose promise has not settled. */
  private pendingProgressCalls = 0;

  constructor(connection: RpcConnection, side: SideLink, spec: RunSpec) {
    this.connection = connection;
    this.side = side;
    this.spec = spec;
    this.problem = spec.targets.problem ? { code: "no-match", text: spec.targets.problem } : undefined;
    this.unsignedRequest = buildRunRequest(spec);
    this.request = this.unsignedRequest;
    // Lift the limit on listeners, because each restarting target adds a listener to this signal.
    setMaxListeners(0, this.detached);
  }

  /** Fires when no more scripts may start. The run still waits for the scripts that are running. */
  get stopped(): AbortSignal {
    return this.stopController.signal;
  }

  /** The reason given to the first call of `stop`, or undefined. */
  get stopReason(): RunStop | undefined {
    return this.stopped.reason;
  }

  /** Fires when the caller stops waiting for results. Running scripts continue on their targets. */
  get detached(): AbortSignal {
    return this.detachController.signal;
  }

  stop(reason: RunStop): void {
    this.stopController.abort(reason);
  }

  detach(): void {
    this.detachController.abort();
  }

  /** Resolves to false if the run has stopped before the time was up. */
  sleepUnlessStopped(ms: number): Promise<boolean> {
    return sleepUnlessAborted(ms, this.stopped);
  }

  /** Resolves to false if the caller has stopped waiting for results before the time was up. */
  sleepUnlessDetached(ms: number): Promise<boolean> {
    return sleepUnlessAborted(ms, this.detached);
  }

  get healthTimeoutMs(): number {
    return this.spec.options.healthTimeoutMs ?? this.siteHealthTimeoutMs ?? runHealthTimeoutMsDefault;
  }

  /** Unless the caller has set a health timeout, takes the longest of the targets. One signature covers all of them. */
  adoptHealthTimeout(targets: readonly NonNullable<RunRecord["Deployed"]>[]): void {
    if (this.spec.options.healthTimeoutMs !== undefined || !targets.some((one) => one.HealthTimeoutMs)) return;
    const longestMs = Math.max(...targets.map((one) => one.HealthTimeoutMs || runHealthTimeoutMsDefault));
    this.siteHealthTimeoutMs = Math.min(longestMs, runWaitMsMax);
    if (this.spec.options.waitHealthy) this.request = { ...this.request, HealthTimeoutMs: this.siteHealthTimeoutMs };
    this.unsignedRequest = this.request;
  }

  /** Signs `request` with the SSH key, so that only the targets with these reservations accept it. */
  async sign(reservations: readonly Pick<RunRequest, "Node" | "Nonce">[], key: string): Promise<void> {
    const { signRun } = await import("./signing.ts");
    this.request = await signRun(this.request, this.spec.payload, reservations, key);
  }

  /** Calls `onNotice`. If that callback throws, the run ends. */
  notify(notice: RunNotice): void {
    try {
      this.spec.options.onNotice?.(notice);
    } catch (error) {
      this.abandon(`onNotice failed: ${messageOf(error)}`);
    }
  }

  /** Calls `onProgress`, and pauses the connection until all promises that `onProgress` has returned have settled. */
  async reportProgress(progress: RunProgress): Promise<void> {
    if (this.pendingProgressCalls++ === 0) this.connection.pause();
    try {
      await this.spec.options.onProgress?.(progress);
    } catch (error) {
      this.abandon(`onProgress failed: ${messageOf(error)}`);
    }
    if (--this.pendingProgressCalls === 0) this.connection.resume();
  }

  /** Warns once that `service` will be down, because `node` is its only member and replaces it in place. */
  warnOfOutage(service: string, node: string): void {
    if (this.hasWarnedOfOutage) return;
    this.hasWarnedOfOutage = true;
    const reason = `${service} runs only on ${node}, so it is down while the script replaces it. To avoid that, add it to "start_first" in the handler`;
    this.notify({ kind: "warning", reason });
  }

  /** Warns once that the operator has used `serf run` for a handler that is meant for `serf deploy`. */
  warnOfPlainRun(services: readonly string[]): void {
    if (this.hasWarnedOfPlainRun) return;
    this.hasWarnedOfPlainRun = true;
    this.notify({ kind: "warning", reason: describePlainRun(this.spec.name, services) });
  }

  private abandon(text: string): void {
    this.problem ??= { code: "other", text };
    this.connection.close();
    this.detach();
  }
}
