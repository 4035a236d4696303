/** The target's end of runs: decides which can start, holds handlers for them, logs them, and knows their results. */

import { randomBytes } from "node:crypto";
import { formatDuration } from "../../base/duration.ts";
import { messageOf } from "../../base/errors.ts";
import type { LogLevel } from "../../base/host.ts";
import { escapeUnprintable } from "../../base/unprintable.ts";
import { hashOf, hasTicket, orderText } from "../../rpc/run-orders.ts";
import {
  describeCaller,
  type RunRecord,
  type RunRequest,
  type RunStatus,
  resultRecord,
  runDrainLeaseMs,
  runReasons,
} from "../../rpc/runs.ts";
import type { EventScript } from "../scripts/event-handler.ts";
import { chooseHandler, signersOf, whyTaken } from "./admission.ts";
import { HeldDrains } from "./held-drains.ts";
import { type Hold, Holds } from "./holds.ts";
import { LocalRun, type LocalRunDeps, type Send } from "./local-run.ts";
import { answerOf, answerOfHold, factsOf } from "./run-answers.ts";
import { newRecord, type StoredRun } from "./run-records.ts";
import { verifyOrder } from "./signers.ts";
import { watchSurvivors } from "./survivors.ts";

export interface RunTargetDeps extends LocalRunDeps {
  scripts(): readonly EventScript[];
  /** Whether the operator has put the node into maintenance. */
  isInMaintenance(): boolean;
}

/** A request, with the member that has sent it. */
export type Order = RunRequest & { readonly from: string };

/** The longest text of a caller that a record keeps. */
const textLengthMax = 500;
const noRecord = `${runReasons.noRecord}: it did not start here, or the agent has forgotten it`;

export class RunTarget {
  private readonly deps: RunTargetDeps;
  private readonly holds: Holds;
  private readonly drains: HeldDrains;
  private readonly stopped = new AbortController();
  private readonly running = new Map<string, { readonly run: LocalRun; readonly ended: Promise<void> }>();

  /** Carries on with the runs of the former process. `isReady` resolves when the agent has all its checks. */
  constructor(deps: RunTargetDeps, isReady: Promise<void>) {
    this.deps = deps;
    this.holds = new Holds(() => deps.host.clock.monotonicMs());
    this.drains = new HeldDrains(deps);
    for (const record of deps.records.all()) watchSurvivors(record, deps.records, this.stopped.signal);
    for (const record of deps.records.all().filter(({ phase }) => phase !== "done")) {
      const run = new LocalRun(record, deps);
      this.log("INFO", `${titleOf(record)}: taken over after the restart`);
      void this.track(run, run.carryOn(isReady));
    }
  }

  /** Allows the agent to exit. Running scripts continue. */
  stop(): Promise<void> {
    this.stopped.abort();
    this.drains.stop();
    for (const [id, { run }] of this.running) {
      const then = run.abandon() ? "The next start takes it over" : "Its result will be unknown";
      this.log("WARN", `Run ${id} of '${run.record.name}' continues without the agent. ${then}`);
    }
    return this.deps.records.flush();
  }

  /** Resolves to a refusal, or to the verified signer, who is "" for a handler without signers. */
  async admit(order: Order): Promise<RunRecord | string> {
    const handler = this.handlerFor(order);
    if ("Type" in handler) return handler;
    const lack = await this.findLack(order).catch(messageOf);
    if (lack !== undefined) return this.refuse(order, lack);
    const isAnnouncement = order.Action === "dry-run" && order.Signs && order.Signature === "";
    if (handler.signers === undefined || isAnnouncement) return "";
    const verified = await verifyOrder(handler.signers, orderText(order), order.Signature);
    if ("problem" in verified) return this.refuse(order, verified.problem);
    // An order without tickets can start nothing. It only tries the key.
    const isTrial = order.Action === "dry-run" && !order.Hold && order.Tickets.length === 0;
    return isTrial || this.takesOrder(order) ? verified.signer : this.refuse(order, runReasons.noTicket);
  }

  async dryRun(order: Order): Promise<RunRecord> {
    const signer = await this.admit(order);
    if (typeof signer !== "string") return signer;
    // Another run can have come during the checks.
    const handler = this.handlerFor(order);
    if ("Type" in handler) return handler;
    const { Deploy: deploy } = order;
    const { records, versions } = this.deps;
    const isDone = deploy?.Force === false && versions.isHealthyWith(deploy.Service, deploy.Version, order.Name);
    const facts = deploy && { Deployed: { Saved: records.hasFolder, Version: versions.lastKnown(deploy.Service) } };
    if (!order.Hold) return resultRecord("skipped", isDone ? runReasons.hasVersion : runReasons.wouldRun, facts);
    const hold = this.holds.get(order.ID) ?? this.newHold(order, randomBytes(16).toString("hex"), true);
    if (hold.deploy?.service !== deploy?.Service || hold.deploy?.version !== deploy?.Version)
      return this.refuse(order, "it has announced another deploy");
    hold.signer ||= signer;
    hold.blocks = handler.signers === undefined || hold.signer !== "";
    this.holds.keep(hold);
    const record = isDone && hold.blocks ? this.skip(hold, runReasons.hasVersion, "ok") : undefined;
    return resultRecord(record?.status ?? "skipped", record?.reason ?? runReasons.wouldRun, {
      ...facts,
      Nonce: hold.nonce,
    });
  }

  /** The answer says how long the drain has lasted. The caller looks at the cluster meanwhile, and can take it back. */
  async drain(order: Order): Promise<RunRecord> {
    const signer = await this.admit(order);
    const held = typeof signer === "string" ? this.renew(order) : signer;
    if (held.Reason !== runReasons.held) return held;
    const problem = await this.drains
      .begin(order.ID, runDrainLeaseMs(order.Targets), order.Deploy?.Service)
      .catch(messageOf);
    if (problem !== undefined) return this.refuse(order, problem);
    return resultRecord("skipped", runReasons.draining, { DurationMs: Math.floor(this.drains.lastedMs(order.ID)) });
  }

  undrain(order: Order): RunRecord {
    if (this.isOfCaller(order)) this.drains.end(order.ID);
    return resultRecord("skipped", "not drained");
  }

  /** Call it after `admit`. Returns a refusal, or the run and its result. */
  start(order: Order, signer: string, payload: Uint8Array, send: Send) {
    // Another run or a reload can have come while the payload was on its way.
    const handler = this.handlerFor(order);
    if ("Type" in handler) return handler;
    if (
      handler.signers !== undefined &&
      !(signer !== "" && this.takesOrder(order) && hashOf(payload) === order.PayloadHash)
    )
      return this.refuse(order, "the payload or the order is not the signed one");
    if (this.drains.lastedMs(order.ID) < order.DrainMs) return this.refuse(order, "its drain was interrupted");
    const { host, records } = this.deps;
    const hold = this.holds.get(order.ID);
    if (hold !== undefined) hold.takesOrder = false;
    if (order.DrainMs > 0) this.drains.handOver(order.ID);
    const timeouts = [order.TimeoutMs, handler.limits?.timeoutMs ?? 0].filter((ms) => ms > 0);
    const { DrainMs: drainMs, HealthTimeoutMs: healthMs, RestartTimeoutMs: restartMs } = order;
    const record: StoredRun = {
      ...newRecord({ ...this.newHold(order, order.Nonce, false), signer }, host.clock.wallMs()),
      plan: { drainMs, healthMs, restartMs, timeoutMs: timeouts.length > 0 ? Math.min(...timeouts) : 0 },
      payloadBytes: payload.length,
      phase: "running",
      wasInMaintenance: this.deps.isInMaintenance(),
    };
    records.add(record);
    this.log("INFO", `${titleOf(record)}: started '${handler.script}' with a payload of ${payload.length} bytes`);
    const run = new LocalRun(record, this.deps);
    const ended = this.track(run, run.begin(handler.script, payload, send));
    return { run, result: ended.then(() => answerOf(record, false)) };
  }

  /** After a restart, this makes the hold anew. It takes no signed order then. */
  renew(order: Order): RunRecord {
    const record = this.deps.records.get(order.ID);
    const handler = this.handlerFor(order);
    if ("Type" in handler) return handler;
    const hold = this.holds.get(order.ID) ?? this.newHold(order, order.Nonce, false);
    hold.signer ||= record?.signer ?? "";
    hold.blocks = handler.signers === undefined || hold.signer !== "";
    this.holds.keep(hold);
    this.drains.extend(order.ID, runDrainLeaseMs(order.Targets));
    return resultRecord("skipped", runReasons.held);
  }

  /** The caller's verdict goes into the record, so that no later look finds a success that it has taken back. */
  release(order: Order): RunRecord {
    if (!this.isOfCaller(order) || order.Nonce === "") return resultRecord("refused", "another caller has this run");
    const { Problem = "", Reason = "", Status = "" } = order.Verdict ?? {};
    const hold = this.holds.get(order.ID);
    const record = this.deps.records.get(order.ID) ?? (Status && hold?.blocks ? this.skip(hold, Reason) : undefined);
    this.holds.release(order.ID);
    this.drains.end(order.ID);
    if (record === undefined) return resultRecord("skipped", "released");
    const hasFallen = record.status === "ok" && Status === "failed";
    if (hasFallen) {
      Object.assign(record, { status: "failed", reason: Reason.slice(0, textLengthMax) });
      this.log("ERR", `${titleOf(record)}: failed afterwards: ${record.reason}`);
    }
    record.problem ||= Problem.slice(0, textLengthMax);
    if (hasFallen || Problem !== "") void this.deps.records.save(record);
    if (hasFallen) this.deps.versions.doubt(record);
    return resultRecord("skipped", "released");
  }

  /** Resolves when the script is dead. The action "stop" spares one that has begun. */
  async cancel(order: Order): Promise<RunRecord> {
    const { records, scripts } = this.deps;
    const known = records.get(order.ID) ?? this.holds.get(order.ID);
    if (known === undefined) return resultRecord("unknown", noRecord);
    const signers = signersOf(scripts(), known.name);
    const verified =
      signers === undefined ? { signer: "" } : await verifyOrder(signers, orderText(order), order.Signature);
    const refusal =
      "problem" in verified
        ? verified.problem
        : known.signer && !verified.signer && "the run is signed, and its handler has no signers any more";
    if ("problem" in verified || refusal)
      return { ...this.refuse({ ...order, Name: known.name }, refusal || ""), Targets: known.targets };
    if (order.Action === "stop" && records.get(order.ID)) return answerOf(records.get(order.ID)!, false);
    const by = describeCaller({ From: order.from, Signer: verified.signer, User: order.User }).slice(0, textLengthMax);
    const record = records.get(order.ID) ?? this.skip(known, runReasons.cancelledBy + by);
    const active = this.running.get(order.ID);
    record.cancelledBy ||= by;
    this.holds.release(order.ID);
    this.drains.end(order.ID);
    this.log("WARN", `${titleOf(record)}: cancelled by ${by}`);
    void records.save(record);
    active?.run.cancel();
    await active?.ended;
    return answerOf(record, false);
  }

  result(id: string): RunRecord {
    const record = this.deps.records.get(id);
    if (record === undefined)
      return this.holds.isLive(id)
        ? answerOfHold(this.holds.get(id)!, this.drains.has(id))
        : resultRecord("unknown", noRecord);
    const Output = this.running.get(id)?.run.outputSoFar ?? this.deps.records.output(id);
    return { ...answerOf(record, this.holds.isLive(id)), Cut: record.outputBytes > Output.length, Output };
  }

  list(): RunRecord[] {
    const { records } = this.deps;
    const waiting = this.holds.live().filter(({ id }) => records.get(id) === undefined);
    return [
      ...records.all().map((run) => answerOf(run, this.holds.isLive(run.id))),
      ...waiting.map((hold) => answerOfHold(hold, this.drains.has(hold.id))),
    ];
  }

  /** Returns the handler that the order can use now, or a refusal. */
  private handlerFor(order: Order): EventScript | RunRecord {
    const { host, records, scripts, serf } = this.deps;
    const { Action: action, ID: id, Name: name } = order;
    const record = records.get(id);
    if (record?.cancelledBy)
      return resultRecord("skipped", runReasons.cancelledBy + record.cancelledBy, { Cancelled: true });
    if ((record !== undefined && action !== "renew") || !this.isOfCaller(order))
      return this.refuse(order, `run ${id} has already started here`);
    const handler = chooseHandler(scripts(), name, serf.localMember);
    if (typeof handler === "string") return this.refuse(order, handler);
    const nowMs = host.clock.wallMs();
    const claim = { id, name, concurrency: handler.limits?.concurrency ?? 1, sinceMs: nowMs - order.HeldMs, nowMs };
    const taken = whyTaken({ ...claim, service: order.Deploy?.Service }, records.all(), this.holds.live());
    return taken === undefined ? handler : { ...this.refuse(order, taken), Cancelled: action === "renew" };
  }

  private isOfCaller({ ID, Name, Nonce }: Order): boolean {
    const known = this.deps.records.get(ID) ?? this.holds.get(ID);
    return known === undefined || (known.nonce === Nonce && known.name === Name);
  }

  private takesOrder(order: Order): boolean {
    const hold = this.holds.get(order.ID);
    return hold?.takesOrder === true && hold.nonce === order.Nonce && hasTicket(order, this.deps.serf.localMember.name);
  }

  private async findLack({ Deploy, HealthTimeoutMs, RestartTimeoutMs }: Order): Promise<string | undefined> {
    const { health, records, versions } = this.deps;
    if (RestartTimeoutMs > 0 && !records.hasFolder) return "-wait-restart needs an agent with -data-dir";
    if (Deploy !== undefined) return versions.findLack(Deploy.Service, HealthTimeoutMs > 0);
    if (HealthTimeoutMs === 0 || (await health.checks()).length > 0) return undefined;
    return "no checks to wait for. Declare one, such as -service api:9000/health";
  }

  private newHold(order: Order, nonce: string, takesOrder: boolean): Hold {
    const [user = "", from = "", kept = ""] = [order.User, order.from, nonce].map((text) =>
      text.slice(0, textLengthMax),
    );
    const caller = { user, from, signer: "", nonce: kept, targets: Math.max(1, order.Targets) };
    const { Force: force = false, Service: service, Version: version = "" } = order.Deploy ?? {};
    return {
      ...(service && { deploy: { service, version, force, former: this.deps.versions.lastKnown(service) } }),
      id: order.ID,
      name: order.Name,
      ...caller,
      sinceMs: this.deps.host.clock.wallMs(),
      blocks: false,
      takesOrder,
    };
  }

  /** Notes a run whose script does not start here. */
  private skip(hold: Hold | StoredRun, reason: string, status: RunStatus = "skipped"): StoredRun {
    const { host, records } = this.deps;
    const record = newRecord(hold, "sinceMs" in hold ? hold.sinceMs : host.clock.wallMs());
    Object.assign(record, { status, reason: reason.slice(0, textLengthMax) });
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
      this.log(
        status === "ok" ? "INFO" : "ERR",
        `${titleOf(record)}: ${status} after ${formatDuration(durationMs)}${reason && `: ${reason}`}`,
      );
    });
    this.running.set(record.id, { run, ended });
    await ended;
  }

  private refuse(order: Order, reason: string): RunRecord {
    const { Action: action, ID, Name, Signature, User, from } = order;
    if (
      action === "run" ||
      action === "drain" ||
      action === "cancel" ||
      (action === "dry-run" && (order.Hold || Signature !== ""))
    ) {
      const what = action === "cancel" ? "Cancelling run" : "Run";
      this.log(
        "WARN",
        `${what} ${ID} of '${Name}' by ${describeCaller({ From: from, Signer: "", User })}: refused: ${reason}`,
      );
    }
    return resultRecord("refused", reason);
  }

  private log(level: LogLevel, message: string): void {
    this.deps.host.logger.log(level, `agent: ${escapeUnprintable(message)}`);
  }
}

function titleOf(record: StoredRun): string {
  const what = record.deploy ? ` (${record.deploy.service} ${record.deploy.version})` : "";
  return `Run ${record.id} of '${record.name}'${what} by ${describeCaller(factsOf(record, false))}`;
}
