import { compileMemberFilter, type MemberCriteria } from "../../base/cluster/member-filter.ts";
import { listTag, serviceNamesIn } from "../../base/cluster/services.ts";
import type { DeployStep } from "../../client/rollback/rollback.ts";
import { deployOptionsOf } from "../../client/rollback/step-options.ts";
import { emptyResult } from "../../client/runs/report.ts";
import type {
  DeployOptions,
  ListedRun,
  RunList,
  RunNotice,
  RunOptions,
  RunProgress,
  RunReport,
  RunResult,
  RunTargets,
} from "../../client/runs/types.ts";
import type { RunCaller } from "../../platform/run-codes.ts";
import { describeCaller } from "../../rpc/runs.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { ClusterWatch } from "../cluster/cluster-watch.ts";
import { Problem } from "../http/problem.ts";
import type { RunEvent } from "../shared/cluster-event.ts";
import type { Member } from "../shared/member.ts";
import { type Run, type RunRow, summarizeRun } from "../shared/run.ts";
import { findRunEvent, knowsMore, withFinalResult } from "./final-result.ts";
import { explainFailure, factsOf } from "./run-facts.ts";
import { RunListing } from "./run-listing.ts";

/** The limit on concurrent runs and look-ups of results, because each of them can hold 32 MiB of output. */
export const runsAtOnceMax = 4;
/** How many of the server's own runs stay in memory. Older runs are read from the members. */
const retainedMax = 16;
/** The most output that is kept of one run. Each target has an equal share. */
export const outputCharactersMax = 1_000_000;

/** The most warnings that are kept of one run, because members can send any number. */
const warningsMax = 10;

type RunCluster = Pick<Cluster, "deploy" | "listRuns" | "run" | "runResult" | "stopRun" | "telemetry">;

/**
 * The runs that this server starts. They continue if the client disconnects, so that closing a browser tab does not
 * leave a deploy half done.
 */
export class ServedRuns {
  private readonly cluster: RunCluster;
  private readonly watch: ClusterWatch;
  private readonly closed: AbortSignal;
  private readonly retained = new Map<string, RunTracker>();
  private activeCalls = 0;
  private readonly listings: Record<"runs" | "deploys", RunListing>;

  constructor(cluster: RunCluster, watch: ClusterWatch, closed: AbortSignal) {
    this.cluster = cluster;
    this.watch = watch;
    this.closed = closed;
    // Only members with an instance list are asked for deploys. A member gets that list with its first deploy.
    this.listings = {
      runs: new RunListing(cluster, {}),
      deploys: new RunListing(cluster, { tags: { [listTag]: ".+" } }),
    };
  }

  /** Resolves at the end of the run. `onStart` is called when its targets are known. Rejects if nothing has run. */
  run(name: string, payload: Uint8Array, options: RunOptions, onStart: (run: Run) => void): Promise<Run> {
    const tracker = new RunTracker(name, options.dryRun ?? false);
    return this.trackRun(tracker, options, onStart, (control) =>
      this.cluster.run(name, payload, { ...options, ...control }),
    );
  }

  deploy(service: string, version: string, options: DeployOptions, onStart: (run: Run) => void): Promise<Run> {
    const tracker = new RunTracker(options.handler ?? "deploy", options.dryRun ?? false, { service, version });
    const start = (control: RunOptions) => this.cluster.deploy(service, version, { ...options, ...control });
    return this.trackRun(tracker, { ...options, service }, onStart, start);
  }

  /** Performs the deploys of a rollback until one is not ok or was stopped. Resolves to the last that has started. */
  async rollBack([step, ...later]: readonly DeployStep[], onStart: (run: Run) => void): Promise<Run> {
    const { service, version } = step!;
    const options = deployOptionsOf(step!, "rollback");
    const run = await this.deploy(service, version, options, onStart);
    const wasStopped = this.retained.get(run.id)!.stopping.signal.aborted;
    // A failing URL alone does not stop the plan, because the members of a later step may be its cause.
    if (later.length === 0 || wasStopped || run.results.some(({ status }) => status !== "ok")) return run;
    return this.rollBack(later, onStart);
  }

  private async trackRun(
    tracker: RunTracker,
    targets: RunTargets,
    onStart: (run: Run) => void,
    start: (control: RunOptions) => Promise<RunReport>,
  ): Promise<Run> {
    tracker.begin(Date.now(), { from: this.watch.selfName, signer: "", user: "dashboard" });
    const onProgress = (progress: RunProgress): void => {
      tracker.applyProgress(progress);
      if (progress.kind === "targets" && progress.nodes.length > 0) onStart(this.retainAndRecord(tracker));
    };
    const control = {
      user: "dashboard",
      onProgress,
      onNotice: (notice: RunNotice) => tracker.applyNotice(notice),
      signal: this.closed,
      stopSignal: tracker.stopping.signal,
    };
    // After its restart, an agent does not list the members that are down, so the run misses them. Read their names
    // before the run, because a member that returns during the run has missed it too.
    const { unlisted } = this.watch;
    const report = await this.withConcurrencyLimit(() => start(control));
    tracker.end(withForgottenTargets(report, unlisted, targets));
    return this.retainAndRecord(tracker);
  }

  async find(id: string): Promise<Run> {
    const known = this.retained.get(id)?.view;
    // A retained run that lacks a result is read again, because the result may have arrived by now.
    if (known !== undefined && (known.state === "running" || !known.facts.counts["unknown"])) return known;
    const report = await this.withConcurrencyLimit(() => this.cluster.runResult(id));
    const { from = "", signer = "", startedMs, user = "" } = report;
    const tracker = new RunTracker("", false);
    if (startedMs !== undefined) tracker.begin(startedMs, { from, signer, user });
    tracker.end(report);
    const { view } = tracker;
    if (known !== undefined && view.state !== "running" && !knowsMore(view.facts, known.facts)) return known;
    const end = findRunEvent(id, this.watch.history.events({ topic: ["runs"] }));
    const { facts, state } = withFinalResult(view, end);
    // If the agent did not list a member when the run started, the targets' records show a complete run. Only the
    // history has that member as unreachable.
    const problem = report.ok && state !== "ok" ? `The run ended with ${end!.summary}` : view.problem;
    return { ...view, facts, state, problem };
  }

  /** The recent deploys that this server has started, without dry runs. */
  get ownDeploys(): Run[] {
    return [...this.retained.values()].flatMap(({ view }) => (view.deploy && !view.dryRun ? view : []));
  }

  /** Whether this server has started the run. If so, this class adds the run to the history itself. */
  isOwn(id: string): boolean {
    return this.retained.has(id);
  }

  /** Lists the runs that the members remember, including runs that this server did not start. */
  list(what: "runs" | "deploys" = "runs"): Promise<RunList> {
    if (!this.watch.isSerfTs) return this.cluster.listRuns();
    return this.listings[what].get([...this.watch.members].filter(({ status }) => status === "alive").length);
  }

  /** Stops a run from starting further scripts. Rejects with a Problem. */
  async stop(id: string): Promise<void> {
    const tracker = this.retained.get(id);
    if (tracker !== undefined) return tracker.stopping.abort();
    const { state, stoppable } = await this.find(id).catch((): Partial<Run> => ({}));
    if (state !== "running") throw new Problem(404, `No run "${id}" is under way.`);
    if (!stoppable) throw new Problem(409, "The run is signed, or has begun on all. Stop it where it was started.");
    const { ok, problem } = await this.withConcurrencyLimit(() => this.cluster.stopRun(id, { user: "dashboard" }));
    if (!ok) throw new Problem(502, `Not all targets have confirmed the stop. ${problem}`);
  }

  private retainAndRecord(tracker: RunTracker): Run {
    const { view } = tracker;
    const { dryRun, id } = view;
    this.retained.delete(id);
    this.retained.set(id, tracker);
    for (const [oldId, old] of this.retained)
      if (this.retained.size > retainedMax && old.view.state !== "running") this.retained.delete(oldId);
    if (!dryRun) this.watch.history.add("runs", toRunEvent(view, Date.now()));
    return view;
  }

  private async withConcurrencyLimit(call: () => Promise<RunReport>): Promise<RunReport> {
    if (this.activeCalls >= runsAtOnceMax)
      throw new Problem(503, `${runsAtOnceMax} runs are under way, which is the limit. Try again later.`);
    this.activeCalls += 1;
    try {
      return await call();
    } finally {
      this.activeCalls -= 1;
    }
  }
}

/**
 * Adds the targets that the agent has forgotten to the report, as unreachable. The agent has already accepted the
 * filter's regular expressions, so they are valid.
 */
function withForgottenTargets(
  report: RunReport,
  unlisted: readonly Member[],
  { nodes = [], service, tags = {} }: RunTargets,
): RunReport {
  const select = (criteria: MemberCriteria) => {
    const filter = compileMemberFilter(criteria, "whole");
    return "problem" in filter ? [] : unlisted.filter(filter.matches);
  };
  const asked = new Set(report.results.map(({ node }) => node));
  const named = new Set(nodes.length === 0 ? unlisted : nodes.flatMap((name) => select({ name })));
  const missed = select({ tags })
    .filter((member) => !asked.has(member.name) && named.has(member))
    .filter((member) => service === undefined || serviceNamesIn(member.tags).includes(service))
    .map(({ name }) => emptyResult(name, "unreachable", "the agent has not met it since its restart", "was-down"));
  return missed.length === 0
    ? report
    : { ...report, ok: false, state: "failed", results: [...report.results, ...missed] };
}

export function toRunEvent(run: Omit<Run, "dryRun">, timeMs: number): RunEvent {
  const { by, deploy, facts, id, name, state } = run;
  const summary = state === "running" ? "" : summarizeRun(run);
  const restart = deploy?.restart && { restart: deploy.restart };
  const what = deploy && { deploy: { service: deploy.service, version: deploy.version, ...restart } };
  const why = state !== "running" && explainFailure(facts);
  return { timeMs, kind: "run", name, id, state, summary, facts, ...why, ...what, ...(by !== undefined && { by }) };
}

/**
 * Converts a run that the members remember for the dashboard's list. The run's notes are appended to its problem, so
 * that the summary names the members that have not answered.
 */
export function toDashboardRun(listed: ListedRun): Omit<Run, "dryRun"> {
  const { deploy, from, id, name, notes = [], problem, results, signer, startedMs, state, user } = listed;
  const caller = { from, signer, user };
  const facts = factsOf({ ...listed, rows: rowsOf(listed), caller });
  const remarks = [problem, ...notes].filter(Boolean).join(" ");
  return {
    id,
    name,
    state,
    deploy,
    startedMs,
    by: callerText(caller),
    problem: remarks,
    facts,
    results: results.map(rowOf),
  };
}

function callerText({ from, signer, user }: RunCaller): string {
  return describeCaller({ From: from, Signer: signer, User: user });
}

/** Returns a row for each target. A target without a record of its own gets the result that the run's caller saw. */
function rowsOf({ results, targets }: RunReport): RunRow[] {
  const unreported = targets.unreported.map(({ code, node, status }) => emptyResult(node, status, "", code));
  return [...new Map([...results, ...unreported].map((result) => [result.node, rowOf(result)])).values()];
}

function rowOf({ phase, ...result }: RunResult): RunRow {
  return phase === undefined ? result : { ...result, status: phase, reason: "" };
}

/** Builds the current state of one run from the calls of `onProgress` and `onNotice`. */
class RunTracker {
  readonly stopping = new AbortController();
  private head: Omit<Run, "facts" | "results">;
  private caller: RunCaller | undefined;
  private outcome: Pick<RunReport, "problems" | "targets"> = {
    problems: [],
    targets: { count: 0, nodes: [], unreported: [] },
  };
  private readonly rows = new Map<string, RunRow>();
  /** Why the run is held up. It is cleared when the status of any target changes. */
  private waiting: string | undefined;

  constructor(name: string, dryRun: boolean, deploy?: Run["deploy"]) {
    this.head = { id: "", name, state: "running", dryRun, problem: "", deploy, stoppable: true };
  }

  get view(): Run {
    const { caller, head, outcome, waiting } = this;
    const rows = [...this.rows.values()];
    return { ...head, waiting, facts: factsOf({ ...outcome, rows, state: head.state, caller }), results: rows };
  }

  begin(startedMs: number, caller: RunCaller): void {
    this.caller = caller;
    this.head = { ...this.head, startedMs, by: callerText(caller) };
  }

  applyProgress(progress: RunProgress): void {
    if (progress.kind === "targets") {
      this.head = { ...this.head, id: progress.id };
      this.outcome = { problems: [], targets: { count: progress.nodes.length, nodes: progress.nodes, unreported: [] } };
      for (const node of progress.nodes)
        this.rows.set(node, { ...emptyResult(node, "unknown", "", "under-way"), status: "waiting" });
    } else if (progress.kind === "result") this.setRow(progress.result);
    else {
      const row = this.rows.get(progress.node)!;
      if (progress.kind === "output") this.setRow({ ...row, output: row.output + progress.text });
      else this.setRow({ ...row, status: progress.kind === "started" ? "running" : "checking" });
    }
  }

  applyNotice(notice: RunNotice): void {
    if (notice.kind === "revised") this.setRow(notice.result);
    else if (notice.kind === "phase") this.setRow({ ...this.rows.get(notice.node)!, status: notice.phase });
    else if (notice.kind === "waiting") this.waiting = notice.reason;
    else this.head = { ...this.head, warnings: [...(this.head.warnings ?? []), notice.reason].slice(0, warningsMax) };
  }

  end(report: RunReport): void {
    const {
      deploy,
      id,
      name = this.head.name,
      notes,
      ok,
      problem,
      problems,
      state = ok ? "ok" : "failed",
      stoppable,
      targets,
    } = report;
    this.head = { ...this.head, id, name, problem, state, deploy, notes: notes?.slice(), stoppable };
    this.waiting = undefined;
    this.outcome = { problems, targets };
    const rows = rowsOf(report);
    for (const row of rows) this.setRow(row, rows.length);
  }

  private setRow(row: RunRow, targets = this.rows.size): void {
    if (row.status !== this.rows.get(row.node)?.status) this.waiting = undefined;
    const share = Math.ceil(outputCharactersMax / targets);
    if (row.output.length <= share) this.rows.set(row.node, row);
    // Copy the slice, because V8 keeps the whole original string in memory for as long as a slice of it is in use.
    else this.rows.set(row.node, { ...row, output: structuredClone(row.output.slice(-share)), outputCut: true });
  }
}
