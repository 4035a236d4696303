/** One run as its caller sees it: connects the rollout with the targets, and writes the report. */

import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { onAbort } from "../../async/abort.ts";
import { messageOf } from "../../base/errors.ts";
import { readChecks } from "../../rpc/checks.ts";
import {
  type RunRecord,
  type RunRequest,
  runHealthTimeoutMsDefault,
  runReasons,
  runRequest,
  whyTooOld,
} from "../../rpc/runs.ts";
import type { RpcConnection } from "../connection.ts";
import { membersWithInstances } from "../instances.ts";
import { agentLost, askMember, MemberOutput } from "./ask-member.ts";
import { awaitResult } from "./await-result.ts";
import type { DrainSteps } from "./drain.ts";
import { HealthGate } from "./health-gate.ts";
import { describeDeploy, stateOf } from "./report.ts";
import { Reservations } from "./reservations.ts";
import { emptyResult, rollOut } from "./rollout.ts";
import type { SideLink } from "./side-link.ts";
import { type FoundTargets, select, sortNaturally } from "./targets.ts";
import type { RunNotice, RunOptions, RunProgress, RunReport, RunResult } from "./types.ts";

export interface RunOrder {
  readonly name: string;
  readonly payload: Uint8Array;
  readonly options: RunOptions & { readonly user: string };
  readonly targets: FoundTargets;
  readonly deploy?: RunRequest["Deploy"];
}

export class CalledRun {
  private readonly connection: RpcConnection;
  private readonly side: SideLink;
  private readonly order: RunOrder;
  private readonly reservations: Reservations;
  private readonly results = new Map<string, RunResult>();
  private readonly before = new Map<string, NonNullable<RunRecord["Deployed"]>>();
  /** No more scripts start. */
  private readonly stop = new AbortController();
  /** The caller does not wait any more. */
  private readonly left = new AbortController();
  private request: RunRequest;
  private problem: string;
  private latecomers: readonly string[] = [];
  private fallen = 0;
  private hasBegun = false;
  /** The promises of `onProgress` that have not settled. */
  private unread = 0;

  constructor(connection: RpcConnection, side: SideLink, order: RunOrder) {
    this.connection = connection;
    this.side = side;
    this.order = order;
    this.problem = order.targets.problem;
    this.request = requestOf(order);
    // Each target that restarts waits on it.
    setMaxListeners(0, this.left.signal);
    this.reservations = new Reservations(side, this.request, (reason) => this.stop.abort(reason));
  }

  /** Rejects only if it cannot sign. */
  async perform(): Promise<RunReport> {
    const { deploy, name, options, targets } = this.order;
    const { dryRun, stopSignal } = options;
    const interrupt = (): void => this.stop.abort("interrupted");
    const leave = (): void => {
      interrupt();
      this.left.abort();
    };
    const stopListening = [onAbort(stopSignal, interrupt), onAbort(options.signal, leave)];
    if (stopSignal?.aborted) interrupt();
    this.connection.watch(({ error }) => (error ? this.stop.abort(agentLost) : leave()));
    try {
      await this.rollOut();
      if (this.hasBegun && !this.left.signal.aborted) await this.addLatecomers();
    } finally {
      for (const stop of stopListening) stop();
      const problem = this.problem || this.describeMissed();
      await this.reservations.release((node) => this.verdictOf(node, problem));
    }
    const { problem } = this;
    const results = sortNaturally([...this.results.keys()]).map((node) => this.results.get(node)!);
    const isGood = ({ status }: RunResult) =>
      dryRun ? status === "skipped" && !this.stop.signal.aborted : status === "ok";
    const ok = problem === "" && results.every(isGood);
    const unsaved = sortNaturally([...this.before].flatMap(([node, { Saved }]) => (Saved ? [] : node)));
    const notes = targets.notes.concat(
      unsaved.length > 0 ? `Without -data-dir, a restart forgets the version on ${unsaved.join(", ")}.` : [],
    );
    return {
      id: this.request.ID,
      ok,
      problem,
      results,
      name,
      state: stateOf(ok, results),
      ...(notes.length > 0 && { notes }),
      ...(deploy && { deploy: describeDeploy(deploy, this.before) }),
    };
  }

  private async rollOut(): Promise<void> {
    const { options, targets } = this.order;
    const { batch, drainMs, pauseMs = 0, sign, waitHealthy, waitRestart } = options;
    const settle = (result: RunResult): void => {
      this.results.set(result.node, result);
      void this.report({ kind: "result", result });
    };
    void this.report({ kind: "targets", id: this.request.ID, nodes: targets.nodes });
    // These miss the run, but do not count against `maxFailures`: one dead machine would block every deploy for a day.
    for (const node of targets.failed)
      settle(emptyResult(node, "unreachable", 'marked as failed. If it is gone, use "serf force-leave"'));
    const alive = targets.nodes.filter((node) => !targets.failed.has(node));
    const problem = await rollOut(alive, options, {
      ask: (node, action) => (action === "run" ? this.run(node) : this.reserve(node)),
      pause: async () => void (await wait(pauseMs, this.stop.signal)),
      whyStop: () => this.stop.signal.reason,
      settle,
      sign: sign === undefined ? undefined : (nodes) => this.sign(nodes, sign),
      gate: batch !== undefined && (waitHealthy || drainMs) ? this.createGate() : undefined,
      drain: drainMs ? this.drainSteps() : undefined,
      fallenCount: () => this.fallen,
      last: waitRestart ? targets.self : undefined,
    });
    this.problem ||= problem;
  }

  private async reserve(node: string): Promise<RunResult> {
    const request = { ...this.request, ...this.reservations.proofFor(node) };
    const answer = await askMember(this.connection, {
      ...request,
      Action: "dry-run",
      Hold: !this.order.options.dryRun,
    });
    // Targets of 0.4.0 say this of a trusted key if the order is only a trial.
    if (this.order.options.dryRun && answer.Reason === runReasons.noTicket)
      Object.assign(answer, { Status: "skipped", Reason: runReasons.wouldRun });
    if (answer.Deployed) this.before.set(node, answer.Deployed);
    this.hasBegun ||= answer.Status === "ok";
    const tooOld = answer.Status === "skipped" ? whyTooOld(request, answer.Version) : undefined;
    this.reservations.note(node, answer);
    if (answer.Cancelled) this.stop.abort(answer.Reason);
    return tooOld === undefined ? new MemberOutput(1).conclude(node, answer) : emptyResult(node, "refused", tooOld);
  }

  private async sign(nodes: readonly string[], key: string): Promise<void> {
    const { signRun } = await import("./signing.ts");
    const targets = nodes.map((node) => this.reservations.proofFor(node));
    this.request = await signRun(this.request, this.order.payload, targets, key);
  }

  private async run(node: string): Promise<RunResult> {
    const request = { ...this.request, ...this.reservations.proofFor(node) };
    const output = new MemberOutput(request.Targets, (text) => void this.report({ kind: "output", node, text }));
    let isSaved = false;
    let answer: RunRecord = await askMember(this.connection, request, ({ Output, Run, Type: kind }) => {
      this.hasBegun = true;
      this.reservations.draining.delete(node);
      isSaved ||= Run?.Saved === true;
      output.add(Output);
      if (kind === "started" || kind === "checking") void this.report({ kind, node });
      else if (kind === "restarting") this.notify({ kind: "phase", node, phase: kind });
    });
    // A target that has refused its script goes back into its pools.
    this.reservations.draining.delete(node);
    if (isSaved && answer.Run === undefined && !this.left.signal.aborted) {
      this.notify({ kind: "phase", node, phase: "restarting" });
      const patience = { limitMs: silenceMsOf(this.order.options), seenBytes: output.totalBytes };
      answer = await awaitResult(this.side, request, answer, {
        ...patience,
        sleep: (ms) => wait(ms, this.left.signal),
      });
    }
    if (answer.Cancelled)
      this.stop.abort(answer.Reason.startsWith(runReasons.cancelledBy) ? answer.Reason : "cancelled");
    return output.conclude(node, answer);
  }

  private drainSteps(): DrainSteps {
    const ask = (Action: "drain" | "undrain", node: string) =>
      this.side.ask({ ...this.request, ...this.reservations.proofFor(node), Action });
    return {
      begin: async (node) => {
        this.notify({ kind: "phase", node, phase: "draining" });
        const isAgain = this.reservations.draining.has(node);
        this.reservations.draining.add(node);
        const { Cancelled, DurationMs, Reason, Status } = await ask("drain", node);
        if (Cancelled) this.stop.abort(Reason);
        const leftMs = this.request.DrainMs - DurationMs;
        if (Reason === runReasons.draining && isAgain && leftMs > 0)
          this.notify({ kind: "waiting", reason: `the drain of ${node} was interrupted, and has begun anew` });
        if (Reason === runReasons.draining) return leftMs;
        this.reservations.draining.delete(node);
        return emptyResult(node, Status === "refused" || Status === "skipped" ? Status : "unreachable", Reason);
      },
      undo: (node) => {
        this.notify({ kind: "phase", node, phase: "waiting" });
        this.reservations.draining.delete(node);
        return ask("undrain", node);
      },
      nowMs: () => performance.now(),
      sleep: (ms) => wait(ms, this.stop.signal),
    };
  }

  private createGate(): HealthGate {
    const { drainMs, healthTimeoutMs: limitMs = runHealthTimeoutMsDefault, minAvailable, service } = this.order.options;
    const { results, side } = this;
    return new HealthGate({
      ...{ drains: Boolean(drainMs), limitMs, minAvailable, service, targets: new Set(this.order.targets.nodes) },
      isDeploy: this.order.deploy !== undefined,
      nowMs: () => performance.now(),
      sleep: async (ms) => void (await wait(ms, this.left.signal)),
      members: () => side.use(membersWithInstances),
      checks: async (Node) =>
        (await side.use(async (link) => readChecks((await link.call("checks", { Node })).Checks))) ?? [],
      deployed: () => [...results.values()].flatMap(({ node, status }) => (status === "ok" ? node : [])),
      fall: (node, reason) => {
        this.fallen += 1;
        this.revise({ ...results.get(node)!, status: "failed", reason });
      },
      noteWait: (reason) => this.notify({ kind: "waiting", reason }),
      warn: (reason) => this.notify({ kind: "warning", reason }),
    });
  }

  /** They still have what the run was to replace. */
  private async addLatecomers(): Promise<void> {
    const now = await this.side.use((link) => select(link, this.order.options));
    const late = now?.nodes.filter((node) => !this.results.has(node)) ?? [];
    for (const node of late) this.revise(emptyResult(node, "skipped", "it came to match during the run"));
    this.latecomers = late;
  }

  /** A run that never began, or whose caller has left, adds nothing to the records. */
  private verdictOf(node: string, Problem: string): RunRequest["Verdict"] {
    const result = this.results.get(node);
    if (result === undefined || !this.hasBegun || (this.left.signal.aborted && result.status !== "failed"))
      return undefined;
    return { Problem, Reason: result.reason, Status: result.status };
  }

  /** These targets have no record of the run. Those that a deploy has skipped may not be asked for theirs. */
  private describeMissed(): string {
    const { deploy, targets } = this.order;
    const skipped = [...this.results.values()].flatMap(({ node, status }) => (status === "skipped" ? node : []));
    const missed = [...targets.failed, ...(deploy ? skipped : this.latecomers)];
    return missed.length > 0 ? `The run has missed ${missed.slice(0, 8).join(", ")}.` : "";
  }

  private revise(result: RunResult): void {
    this.results.set(result.node, result);
    this.notify({ kind: "revised", result });
  }

  private notify(notice: RunNotice): void {
    try {
      this.order.options.onNotice?.(notice);
    } catch (error) {
      this.giveUp(`onNotice failed: ${messageOf(error)}`);
    }
  }

  /** Calls `onProgress`, and pauses the connection until its promises have settled. */
  private async report(progress: RunProgress): Promise<void> {
    if (this.unread++ === 0) this.connection.pause();
    try {
      await this.order.options.onProgress?.(progress);
    } catch (error) {
      this.giveUp(`onProgress failed: ${messageOf(error)}`);
    }
    if (--this.unread === 0) this.connection.resume();
  }

  private giveUp(problem: string): void {
    this.problem ||= problem;
    this.connection.close();
    this.left.abort();
  }
}

function requestOf({ deploy, name, options, targets }: RunOrder): RunRequest {
  const { drainMs = 0, healthTimeoutMs = runHealthTimeoutMsDefault, timeoutMs = 0, waitHealthy, waitRestart } = options;
  // Not a secret, and loading node:crypto would slow the start of every command.
  const id = Math.floor(Math.random() * 2 ** 48)
    .toString(16)
    .padStart(12, "0");
  return runRequest("run", id, {
    ...(deploy && { Deploy: deploy }),
    DrainMs: Math.ceil(drainMs),
    HealthTimeoutMs: waitHealthy ? Math.ceil(healthTimeoutMs) : 0,
    Name: name,
    RestartTimeoutMs: waitRestart ? Math.ceil(silenceMsOf(options)) : 0,
    Signs: options.sign !== undefined,
    Targets: targets.nodes.length,
    TimeoutMs: Math.ceil(timeoutMs),
    User: options.user,
  });
}

function silenceMsOf({ restartTimeoutMs, waitRestart }: RunOptions): number {
  return restartTimeoutMs ?? (waitRestart ? 600_000 : 60_000);
}

/** Resolves to false if the signal fires first. */
function wait(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, true, { signal }).catch(() => false);
}
