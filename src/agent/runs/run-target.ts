/**
 * The target's end of runs, with one method for each step that a caller can ask for.
 *
 *     reserve ──► waiting ── drain ──► draining ── run ──► running … done ── release
 *                    ▲                    │                (see LocalRun)
 *                    └───── undrain ──────┘
 */

import { randomBytes } from "node:crypto";
import { messageOf } from "../../base/errors.ts";
import { formatDuration } from "../../base/go/duration.ts";
import type { RequestOf } from "../../rpc/commands.ts";
import type { CutoverStatus } from "../../rpc/cutover.ts";
import { describeCaller, type RunStatus, runDrainLeaseMs, runReasons } from "../../rpc/runs.ts";
import { scopeOfRun } from "../../services/own/drains.ts";
import type { Restarts } from "../../services/programs/restarts.ts";
import type { EventScript } from "../scripts/event-handler.ts";
import { chooseHandler } from "./admission.ts";
import type { Answer, FormerVersion, Order, Rejection, Report } from "./answers.ts";
import { newCutover } from "./cutover.ts";
import { type Hold, Holds } from "./holds.ts";
import { LocalRun, type LocalRunDeps } from "./local-run.ts";
import { type Admitted, OrderCheck, type OrderCheckDeps, refused } from "./order-check.ts";
import { RunLog } from "./run-log.ts";
import { newRecord, type StoredRun } from "./run-records.ts";
import { issueToken } from "./run-token.ts";
import { watchSurvivors } from "./survivors.ts";
import { stepOf } from "./wire-answers.ts";

export interface RunTargetDeps extends LocalRunDeps, OrderCheckDeps {
  /** Whether the operator has put the node into maintenance. */
  isInMaintenance(): boolean;
  readonly restarts: Pick<Restarts, "pending">;
}

interface Started {
  readonly kind: "started";
  readonly run: LocalRun;
  readonly result: Promise<Answer>;
}

/** The longest text of a caller that a record keeps. */
const textLengthMax = 500;

export class RunTarget {
  private readonly deps: RunTargetDeps;
  private readonly holds: Holds;
  private readonly check: OrderCheck;
  private readonly log: RunLog;
  private readonly isReady: Promise<void>;
  private readonly stopped = new AbortController();
  private readonly running = new Map<string, { readonly run: LocalRun; readonly ended: Promise<void> }>();

  /** Takes over the runs of the former process. `isReady` resolves when the agent has all its checks. */
  constructor(deps: RunTargetDeps, isReady: Promise<void>) {
    this.deps = deps;
    this.isReady = isReady;
    this.holds = new Holds(() => deps.host.clock.monotonicMs());
    this.check = new OrderCheck(deps, this.holds);
    this.log = new RunLog(deps.host.logger);
    for (const record of deps.records.all()) watchSurvivors(record, deps.records, this.stopped.signal);
    for (const record of deps.records.all().filter(({ phase }) => phase !== "done")) {
      const run = new LocalRun(record, deps);
      this.log.about(record, "INFO", "taken over after the restart");
      void this.track(run, run.perform({ kind: "takeover", isReady }));
    }
  }

  /** Allows the agent to exit. Running scripts continue. */
  stop(): Promise<void> {
    this.stopped.abort();
    for (const [id, { run }] of this.running) {
      const then = run.abandon() ? "The next start takes it over" : "Its result will be unknown";
      this.log.line("WARN", `Run ${id} of '${run.record.name}' continues without the agent. ${then}`);
    }
    return this.deps.records.flush();
  }

  /** Says whether the script would run, and changes nothing. */
  async try(order: Order): Promise<Answer> {
    const admitted = await this.check.admit(order);
    const found = admitted.kind === "admitted" ? this.check.handlerFor(order) : admitted;
    if (found.kind !== "usable") return this.reject(order, found);
    return { kind: "tried", hasVersion: this.hasVersion(order), former: this.formerVersion(order) };
  }

  /** Keeps the handler for this run. A signed run asks twice: for the nonce, and then with its signature. */
  async reserve(order: Order): Promise<Answer> {
    const admitted = await this.admit(order);
    if (admitted.kind !== "admitted") return admitted;
    const found = this.check.handlerFor(order);
    if (found.kind !== "usable") return this.reject(order, found);
    const hold = this.holds.get(order.ID) ?? this.newHold(order, randomBytes(16).toString("hex"), true);
    if (hold.deploy?.service !== order.Deploy?.Service || hold.deploy?.version !== order.Deploy?.Version)
      return this.reject(order, refused({ kind: "other-deploy" }));
    this.keepHold(hold, found.handler, admitted.signer);
    const hasVersion = hold.blocks && this.hasVersion(order);
    if (hasVersion) this.recordWithoutScript(hold, "ok", runReasons.hasVersion);
    return { kind: "reserved", nonce: hold.nonce, hasVersion, former: this.formerVersion(order) };
  }

  /** Extends the hold and the drain. After a restart of the agent it makes a new hold, which takes no signed order. */
  renew(order: Order): Answer {
    const { drains, records } = this.deps;
    const found = this.check.handlerFor(order);
    if (found.kind !== "usable") return this.reject(order, found);
    const hold = this.holds.get(order.ID) ?? this.newHold(order, order.Nonce, false);
    this.keepHold(hold, found.handler, records.get(order.ID)?.signer ?? "");
    drains.renew(order.ID, runDrainLeaseMs(order.Targets));
    return { kind: "renewed" };
  }

  /** Begins the drain, or says how long it has lasted. The caller watches the cluster meanwhile, and can undo it. */
  async drain(order: Order): Promise<Answer> {
    const { drains } = this.deps;
    const admitted = await this.admit(order);
    const renewed = admitted.kind === "admitted" ? this.renew(order) : admitted;
    if (renewed.kind !== "renewed") return renewed;
    // A caller before 0.6.0 drains every target.
    if (this.startsFirst(order)) return { kind: "draining", lastedMs: order.DrainMs };
    // Instances that are down have left their pools already, so their repair need not wait.
    const replaced = order.Deploy ? this.deps.instances.of(order.Deploy.Service) : [];
    const creditMs = replaced.length > 0 && replaced.every(({ verdict }) => verdict === "down") ? order.DrainMs : 0;
    try {
      await drains.begin(order.ID, scopeOfRun(order.Deploy?.Service), runDrainLeaseMs(order.Targets), creditMs);
    } catch (error) {
      drains.undo(order.ID);
      return this.reject(order, refused({ kind: "drain-failed", detail: messageOf(error) }));
    }
    return { kind: "draining", lastedMs: drains.lastedMs(order.ID) };
  }

  /** During the script of a start-first deploy, it makes the cutover go back. */
  undrain(order: Order): Answer {
    if (!this.check.isOfCaller(order)) return { kind: "undrained" };
    this.deps.drains.undo(order.ID);
    if (order.Nonce !== "") this.running.get(order.ID)?.run.cutover?.recall();
    return { kind: "undrained" };
  }

  /** The first half of the step "run". If it admits the order, the caller sends the payload for `start`. */
  async admit(order: Order): Promise<Admitted | Rejection> {
    const admitted = await this.check.admit(order);
    return admitted.kind === "admitted" ? admitted : this.reject(order, admitted);
  }

  start(order: Order, signer: string, payload: Uint8Array, report: Report): Started | Rejection {
    const { drains, host, instances, records, restarts } = this.deps;
    const found = this.check.handlerToStart(order, signer, payload);
    if (found.kind !== "usable") return this.reject(order, found);
    // A reload can add the service to `start_first` while it drains.
    const startsFirst = this.startsFirst(order);
    if (startsFirst) drains.undo(order.ID);
    const drainMs = startsFirst ? 0 : order.DrainMs;
    if (drains.lastedMs(order.ID) < drainMs) return this.reject(order, refused({ kind: "drain-interrupted" }));
    const service = order.Deploy?.Service;
    const { handler } = found;
    const hold = this.holds.get(order.ID);
    if (hold !== undefined) hold.takesOrder = false;
    const record: StoredRun = {
      ...newRecord({ ...this.newHold(order, order.Nonce, false), signer }, host.clock.wallMs()),
      plan: { ...planOf(order, handler), drainMs },
      ...(service !== undefined && instances.of(service).length === 0 && { isFirst: true }),
      ...(startsFirst && {
        cutover: newCutover(order, [...instances.declaredOf(service!), ...restarts.pending(service!)]),
      }),
      ...(order.RestartTimeoutMs > 0 && service === undefined && { returning: instances.reportedServices() }),
      payloadBytes: payload.length,
      phase: "running",
      wasInMaintenance: this.deps.isInMaintenance(),
    };
    const token = record.deploy && issueToken(record);
    records.add(record);
    const withPayload = payload.length > 0 ? ` with a payload of ${payload.length} bytes` : "";
    this.log.about(record, "INFO", `started '${handler.script}'${withPayload}`);
    const run = new LocalRun(record, this.deps, report);
    const ended = this.track(run, run.perform({ kind: "new", command: handler.script, payload, token }));
    return { kind: "started", run, result: ended.then(() => ({ kind: "run", run: record, isHeld: false })) };
  }

  /** Frees the handler. The caller's verdict goes into the record, so that nobody finds a success that it has taken back. */
  release(order: Order): Answer {
    const { drains, records, versions } = this.deps;
    if (!this.check.isOfCaller(order) || order.Nonce === "") return refused({ kind: "other-caller" });
    const { Problem = "", Reason = "", Status = "", Succeeded = false } = order.Verdict ?? {};
    const hold = this.holds.get(order.ID);
    const hasMissedItsTurn = records.get(order.ID) === undefined && hold?.blocks === true && Status !== "";
    const record = hasMissedItsTurn ? this.recordWithoutScript(hold, "skipped", Reason) : records.get(order.ID);
    this.holds.release(order.ID);
    drains.undo(order.ID);
    if (record === undefined) return { kind: "released" };
    const hasFallen = record.status === "ok" && Status === "failed";
    if (hasFallen) {
      Object.assign(record, { status: "failed", reason: cut(Reason) });
      this.log.about(record, "ERR", `failed afterwards: ${record.reason}`);
    }
    record.problem ||= cut(Problem);
    if (Succeeded && record.status === "ok") record.hasRunSucceeded = true;
    if (hasFallen || Problem !== "" || record.hasRunSucceeded) void records.save(record);
    if (hasFallen) versions.doubt(record);
    return { kind: "released" };
  }

  /** Takes the steps "cancel" and "stop". Resolves when the script is dead. "stop" spares a script that has begun. */
  async cancel(order: Order): Promise<Answer> {
    const { drains, records } = this.deps;
    const known = records.get(order.ID) ?? this.holds.get(order.ID);
    if (known === undefined) return { kind: "no-record" };
    const admitted = await this.check.admitCancel(order, known);
    if (admitted.kind !== "admitted") {
      this.log.refusal({ ...order, Name: known.name }, admitted);
      return { kind: "refused", refusal: admitted, targets: known.targets };
    }
    const begun = records.get(order.ID);
    if (begun !== undefined && stepOf(order) === "stop") return { kind: "run", run: begun, isHeld: false };
    const by = cut(describeCaller({ From: order.from, Signer: admitted.signer, User: order.User }));
    const record = begun ?? this.recordWithoutScript(known, "skipped", runReasons.cancelledBy + by);
    const active = this.running.get(order.ID);
    record.cancelledBy ||= by;
    this.holds.release(order.ID);
    drains.undo(order.ID);
    this.log.about(record, "WARN", `cancelled by ${by}`);
    void records.save(record);
    active?.run.cancel();
    await active?.ended;
    return { kind: "run", run: record, isHeld: false };
  }

  /** Takes a step for the script of a deploy. Resolves to undefined if that script does not run here. */
  async cutOver(request: RequestOf<"cutover">, clientName: string): Promise<CutoverStatus | undefined> {
    await this.isReady;
    const run = this.running.get(request.ID)?.run;
    if (run?.record.phase !== "running") return undefined;
    const { Step: step } = request;
    const before = run.record.cutover?.phase;
    const status = await run.cutover?.take(request);
    // The script repeats a step until the new instances are ready for it.
    const hasMoved = step !== "look" && status?.plan?.phase !== before;
    if (status && (hasMoved || step === "begin" || step === "retreat"))
      this.log.about(run.record, "INFO", `cutover step '${step}' by ${clientName}`);
    return status;
  }

  result(id: string): Answer {
    const { records } = this.deps;
    const run = records.get(id);
    const isHeld = this.holds.isLive(id);
    if (run === undefined) return isHeld ? this.describeHold(this.holds.get(id)!) : { kind: "no-record" };
    return { kind: "run", run, isHeld, output: this.running.get(id)?.run.outputSoFar ?? records.output(id) };
  }

  list(): Answer[] {
    const { records } = this.deps;
    const waiting = this.holds.live().filter(({ id }) => records.get(id) === undefined);
    return [
      ...records.all().map((run): Answer => ({ kind: "run", run, isHeld: this.holds.isLive(run.id) })),
      ...waiting.map((hold) => this.describeHold(hold)),
    ];
  }

  private describeHold(hold: Hold): Answer {
    return { kind: "hold", hold, phase: this.deps.drains.has(hold.id) ? "draining" : "waiting" };
  }

  /** Whether a deploy can skip this node. */
  private hasVersion({ Deploy, Name }: Order): boolean {
    return Deploy?.Force === false && this.deps.versions.isHealthyWith(Deploy.Service, Deploy.Version, Name);
  }

  private formerVersion(order: Order): FormerVersion | undefined {
    const { records, versions } = this.deps;
    if (order.Deploy === undefined) return undefined;
    const version = versions.lastKnown(order.Deploy.Service);
    return { version, isSaved: records.hasFolder, startsFirst: this.startsFirst(order) };
  }

  private startsFirst({ Deploy, Name }: Order): boolean {
    const handler = chooseHandler(this.deps.scripts(), Name, this.deps.serf.localMember);
    return Deploy !== undefined && typeof handler !== "string" && handler.startFirst?.includes(Deploy.Service) === true;
  }

  private newHold(order: Order, nonce: string, takesOrder: boolean): Hold {
    const { host, versions } = this.deps;
    const { Force: force = false, Service: service, Version: version = "" } = order.Deploy ?? {};
    return {
      ...(service && { deploy: { service, version, force, former: versions.lastKnown(service) } }),
      id: order.ID,
      name: order.Name,
      user: cut(order.User),
      from: cut(order.from),
      signer: "",
      nonce: cut(nonce),
      targets: Math.max(1, order.Targets),
      sinceMs: host.clock.wallMs(),
      blocks: false,
      takesOrder,
    };
  }

  private keepHold(hold: Hold, handler: EventScript, signer: string): void {
    hold.signer ||= signer;
    hold.blocks = handler.signers === undefined || hold.signer !== "";
    this.holds.keep(hold);
  }

  private recordWithoutScript(hold: Hold | StoredRun, status: RunStatus, reason: string): StoredRun {
    const { host, records } = this.deps;
    const record = newRecord(hold, "sinceMs" in hold ? hold.sinceMs : host.clock.wallMs());
    Object.assign(record, { status, reason: cut(reason) });
    records.add(record);
    void records.save(record);
    return record;
  }

  private async track(run: LocalRun, finished: Promise<void>): Promise<void> {
    const { record } = run;
    const ended = finished.then(() => {
      const { durationMs, reason, status } = record;
      this.running.delete(record.id);
      watchSurvivors(record, this.deps.records, this.stopped.signal);
      const result = `${status} after ${formatDuration(durationMs)}${reason && `: ${reason}`}`;
      this.log.about(record, status === "ok" ? "INFO" : "ERR", result);
    });
    this.running.set(record.id, { run, ended });
    await ended;
  }

  private reject(order: Order, rejection: Rejection): Rejection {
    if (rejection.kind === "refused") this.log.refusal(order, rejection.refusal);
    return rejection;
  }
}

/** The shorter of the caller's and the handler's time limit counts. */
function planOf(order: Order, handler: EventScript): Omit<StoredRun["plan"], "drainMs"> {
  const timeouts = [order.TimeoutMs, handler.limits?.timeoutMs ?? 0].filter((ms) => ms > 0);
  return {
    healthMs: order.HealthTimeoutMs,
    restartMs: order.RestartTimeoutMs,
    timeoutMs: timeouts.length > 0 ? Math.min(...timeouts) : 0,
  };
}

function cut(text: string): string {
  return text.slice(0, textLengthMax);
}
