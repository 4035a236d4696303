/**
 * The agent's side of programs that attach to it with the option `agent`. An attached program's instances count as the
 * agent's own, so maintenance, drains and versions need no special case. Programs run the checks.
 */

import { isDeepStrictEqual } from "node:util";
import type { AnnouncedInstance, UrlResult } from "../../base/cluster/service-instance.ts";
import { isProgram } from "../../base/cluster/services.ts";
import { messageOf } from "../../base/errors.ts";
import type { Host, LogLevel, Timer } from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { Channel, ChannelHandler } from "../../memberlist/channels/channel.ts";
import type { Serf } from "../../serf/serf.ts";
import { isProgramName } from "../instance-list.ts";
import { instanceKey } from "../instances.ts";
import type { Declaration } from "../own/declaration.ts";
import type { OwnInstances } from "../own/own-instances.ts";
import { mergeDeclarations, withCrashed } from "../own/sources.ts";
import {
  attachService,
  decodeReport,
  encodeAttachMessage,
  type Greeting,
  leaveReason,
  messageBytesMax,
  type ReportedCheck,
  type ReportedInstance,
  reportEveryMs,
} from "./attach-messages.ts";
import { UrlProbes } from "./url-probes.ts";
import { WorkerRestarts } from "./worker-restarts.ts";

const programsMax = 256;
/**
 * A program counts as frozen after more timer ticks than this without a report. The agent counts ticks and not time,
 * so that programs do not look frozen when the agent itself was paused.
 */
const silentTicksMax = 4;
/** How long an ended program stays in the member lists, so that its callers see it fail before it disappears. */
const pruneAfterMs = 5_000;
const namedProblemsMax = 3;

export interface AttachedProgramsDeps extends Pick<Host, "clock" | "logger" | "timers"> {
  readonly instances: Pick<
    OwnInstances,
    "announceChanges" | "change" | "recordCrash" | "recordRestart" | "instancesOf" | "state"
  >;
  isOwnAddress(address: string): boolean;
  listensOn(): string;
  /** Saves the instances for the agent's next process. Not called if only verdicts have changed. */
  save(instances: readonly AnnouncedInstance[]): void;
}

interface AttachedProgram {
  readonly name: string;
  /** Undefined if the program was attached before the agent's restart, and has not attached again yet. */
  readonly channel: Channel | undefined;
  /** The reported instances that the agent has accepted. */
  instances: readonly ReportedInstance[];
  problems: readonly string[];
  silentTicks: number;
  greeting?: Greeting;
  visitRound?: number;
}

export class AttachedPrograms {
  readonly restarts: WorkerRestarts;
  private readonly deps: AttachedProgramsDeps;
  private readonly limitedLog: RateLimitedLog;
  private readonly programs = new Map<string, AttachedProgram>();
  private readonly probes: UrlProbes;
  private readonly pruneTimers = new Map<string, Timer>();
  /** Set between `start` and `stop`. */
  private serf: Serf | undefined;
  private saved: readonly AnnouncedInstance[];
  private tickTimer: Timer | undefined;
  private checkRound = 0;

  /**
   * `former` has the instances that the agent's previous process saved. They are "starting" until their programs attach
   * again, so that pools keep them through a restart.
   */
  constructor(former: readonly AnnouncedInstance[], deps: AttachedProgramsDeps) {
    this.deps = deps;
    this.limitedLog = RateLimitedLog.perMinute(deps, programsMax);
    this.restarts = new WorkerRestarts(deps.instances, deps.clock);
    this.probes = new UrlProbes(deps);
    this.saved = former;
    for (const name of new Set(former.flatMap(({ program }) => program ?? []))) {
      const instances = former.flatMap((one) => (one.program === name ? { ...one, verdict: "starting" as const } : []));
      this.acceptInstances(this.addProgram(name, undefined), instances);
    }
  }

  start(serf: Serf): void {
    this.serf = serf;
    const accept = (channel: Channel) => this.accept(channel);
    serf.memberlist.channels.serve(attachService, { channelsMax: programsMax, acceptsUnnamed: true, accept });
    serf.membership.onChange((name) => {
      const member = serf.membership.member(name);
      const hasEnded = member?.status === "failed" || member?.status === "left";
      if (hasEnded && isProgram(member) && this.deps.isOwnAddress(member.address)) this.pruneLater(name);
    });
    this.scheduleSilenceTick();
  }

  /** Call it before the node shuts down. The instances stay, although the channels close. */
  stop(): void {
    this.serf = undefined;
    this.tickTimer?.cancel();
    for (const timer of this.pruneTimers.values()) timer.cancel();
  }

  /** Returns undefined if the instance is not a program's, or has no check. */
  checkOf({ id, program: name = "", service }: Declaration): ReportedCheck | undefined {
    const program = this.programs.get(name);
    const check = program?.instances.find((one) => one.service === service && one.id === id)?.lastCheck;
    return check && isFrozen(program!) ? { ...check, result: "the program is frozen", passedMs: undefined } : check;
  }

  /** Asks all programs to run their checks now. */
  requestChecks(): void {
    this.checkRound += 1;
    for (const program of this.programs.values()) this.sendGreeting(program);
  }

  /** Asks the program of an instance to request its URL once. Resolves to undefined if it does not answer. */
  async requestUrl({
    program: name = "",
    url = "",
  }: Pick<Declaration, "program" | "url">): Promise<UrlResult | undefined> {
    const program = this.programs.get(name);
    if (program?.channel === undefined) return undefined;
    program.visitRound = this.probes.nextRound();
    this.sendGreeting(program);
    return this.probes.waitForResult({ program: name, url, round: program.visitRound });
  }

  /** Returns the first few problems: failed checks of this service, then refused instances of any program. */
  findProblems(service: string): string[] {
    const failures = this.deps.instances.state.sources.provided.flatMap((one) => {
      const check = one.service === service && one.health === "down" ? this.checkOf(one) : undefined;
      return check === undefined ? [] : `${instanceKey(one)}: ${check.result}`;
    });
    const refusals = [...this.programs.values()].flatMap(({ problems }) => problems);
    return [...failures, ...refusals].slice(0, namedProblemsMax);
  }

  private accept(channel: Channel): ChannelHandler | string {
    const { name } = channel.peer;
    const refusal = this.findRefusal(channel);
    if (refusal !== undefined) {
      this.warn(`Refused the program ${name} at ${channel.remote?.address}: ${refusal}`);
      return refusal;
    }
    const program = this.addProgram(name, channel);
    this.log("INFO", `The program ${name} has attached`);
    this.sendGreeting(program);
    this.scheduleSilenceTick();
    const drop = (reason: string): void => {
      channel.abort(reason);
      this.removeProgram(program, reason);
    };
    return {
      messageBytesMax,
      received: (message) => {
        const report = decodeReport(message);
        if ("problem" in report) drop(`its report is invalid: ${report.problem}`);
        else if (this.serf !== undefined) this.receiveReport(program, report.value);
      },
      ended: () => drop("it has ended the channel"),
      closed: (failure) => this.removeProgram(program, failure?.detail ?? ""),
    };
  }

  private findRefusal({ peer, remote }: Channel): string | undefined {
    if (this.serf?.state !== "alive") return "the agent is stopping";
    if (!this.deps.isOwnAddress(remote?.address ?? ""))
      return "only a program on the agent's own machine can attach, and in a container only with the host's network";
    if (!isProgramName(peer.name)) return "its nodeName is too long";
    const isTaken = peer.name === this.serf.localMember.name || this.programs.get(peer.name)?.channel !== undefined;
    return isTaken ? "its nodeName is in use. Leave that option out" : undefined;
  }

  private addProgram(name: string, channel: Channel | undefined): AttachedProgram {
    const { instances = [] } = this.programs.get(name) ?? {};
    const program = { name, channel, instances, problems: [], silentTicks: 0 };
    this.programs.set(name, program);
    return program;
  }

  private removeProgram({ instances, name }: AttachedProgram, reason: string): void {
    if (this.serf === undefined) return;
    this.programs.delete(name);
    this.log("INFO", `The program ${name} has detached: ${reason}`);
    this.restarts.compareReports(instances, []);
    this.probes.receiveReport(name, []);
    this.declareInstances(reason === leaveReason ? [] : instances);
  }

  private receiveReport(program: AttachedProgram, reported: readonly ReportedInstance[]): void {
    const { instances: before, problems } = program;
    const declarationsOf = (all: readonly ReportedInstance[]) => all.map((one) => toDeclaration(one, program));
    const declared = declarationsOf(before);
    program.silentTicks = 0;
    this.restarts.compareReports(before, reported);
    // Most reports change no declaration: they repeat the last report, or only have a newer result of a check. Such a
    // report need not be validated and declared again.
    if (problems.length === 0 && isDeepStrictEqual(declarationsOf(reported), declared)) program.instances = reported;
    else this.acceptInstances(program, reported);
    this.probes.receiveReport(program.name, program.instances);
    for (const problem of program.problems) if (!problems.includes(problem)) this.warn(problem);
    for (const one of program.instances) {
      const former = before.find(({ id, service }) => id === one.id && service === one.service);
      if (one.verdict === former?.verdict || !["up", "down"].includes(one.verdict)) continue;
      const line = `Service ${instanceKey(one)} is ${one.verdict}: ${one.lastCheck?.result ?? ""}`;
      this.log(one.verdict === "up" ? "INFO" : "WARN", line);
    }
    this.sendGreeting(program);
  }

  private acceptInstances(program: AttachedProgram, reported: readonly ReportedInstance[]): void {
    const { name } = program;
    const { sources } = this.deps.instances.state;
    // A program that has not attached since the agent's restart may never return, so others can take its instance IDs.
    const provided = sources.provided.filter((one) => one.program !== name && this.programs.get(one.program!)?.channel);
    const taken = new Set(mergeDeclarations({ ...sources, provided }).map(instanceKey));
    const problems = reported.map((one) => {
      if (taken.has(instanceKey(one))) return `the agent already has ${instanceKey(one)}. Choose another id`;
      const isOwn = one.address === undefined || this.deps.isOwnAddress(one.address);
      return isOwn ? undefined : `the address of ${instanceKey(one)} is not one of this machine`;
    });
    program.instances = reported.filter((_, index) => problems[index] === undefined);
    try {
      this.declareInstances();
    } catch (error) {
      problems.push(messageOf(error));
      program.instances = [];
      this.declareInstances();
    }
    program.problems = problems.flatMap((problem) => (problem ? `program ${name}: ${problem}` : []));
  }

  /**
   * Declares the instances of all programs as the agent's own. `crashed` has the instances of a program that has ended
   * without a leave. Throws TAGS_TOO_LARGE or INVALID_OPTION if there are too many instances.
   */
  private declareInstances(crashed: readonly AnnouncedInstance[] = []): void {
    const { instances, save } = this.deps;
    const { sources } = instances.state;
    const attachedFirst = [...this.programs.values()].sort((a, b) => Number(!a.channel) - Number(!b.channel));
    const provided = attachedFirst.flatMap((program) => program.instances.map((one) => toDeclaration(one, program)));
    if (isDeepStrictEqual(provided, sources.provided)) return;
    instances.change({ sources: withCrashed({ ...sources, provided }, crashed) });
    for (const one of crashed) instances.recordCrash(one);
    instances.announceChanges();
    const lasting = provided.map(({ health: _, urlResult: __, ...one }) => ({ ...one, verdict: "starting" as const }));
    if (this.serf === undefined || isDeepStrictEqual(lasting, this.saved)) return;
    this.saved = lasting;
    save(lasting);
  }

  private sendGreeting(program: AttachedProgram): void {
    if (this.serf === undefined) return;
    const { address, name } = this.serf.localMember;
    const { checkRound } = this;
    const { problems, visitRound } = program;
    const greeting = { name, address, listensOn: this.deps.listensOn(), problems, checkRound, visitRound };
    // Sends nothing while a greeting is unsent, so that a program that does not read cannot fill the agent's memory.
    if (isDeepStrictEqual(greeting, program.greeting) || program.channel?.pendingBytes !== 0) return;
    program.greeting = greeting;
    program.channel.send(encodeAttachMessage(greeting));
  }

  private scheduleSilenceTick(): void {
    if (this.tickTimer !== undefined || this.programs.size === 0) return;
    this.tickTimer = this.deps.timers.after(reportEveryMs, () => {
      for (const program of [...this.programs.values()])
        if (++program.silentTicks === silentTicksMax + 1) this.handleSilentProgram(program);
      this.tickTimer = undefined;
      this.scheduleSilenceTick();
    });
  }

  private handleSilentProgram(program: AttachedProgram): void {
    if (program.channel === undefined) this.removeProgram(program, "it has not returned after the start of the agent");
    else {
      this.log("WARN", `The program ${program.name} is frozen, so its instances are down`);
      this.declareInstances();
    }
  }

  /**
   * Prunes an ended program from the member lists after a delay. A restarted program always has a new name, so the
   * lists would otherwise grow with each restart.
   */
  private pruneLater(name: string): void {
    if (this.serf === undefined || this.pruneTimers.has(name)) return;
    const forget = (): void => {
      this.pruneTimers.delete(name);
      const status = this.serf!.member(name)?.status;
      const hasEnded = (status === "failed" || status === "left") && !this.programs.has(name);
      if (hasEnded && this.serf!.state === "alive") this.serf!.forceLeave(name, true, () => undefined);
    };
    this.pruneTimers.set(name, this.deps.timers.after(pruneAfterMs, forget));
  }

  private warn(line: string): void {
    this.limitedLog.log("WARN", line, escapeUnprintable(`agent: ${line}`));
  }

  private log(level: LogLevel, line: string): void {
    this.deps.logger.log(level, escapeUnprintable(`agent: ${line}`));
  }
}

function isFrozen({ silentTicks }: AttachedProgram): boolean {
  return silentTicks > silentTicksMax;
}

function toDeclaration(reported: ReportedInstance, program: AttachedProgram): Declaration {
  const { service, id, port, address, weight, tags, url, verdict } = reported;
  const health = isFrozen(program) ? "down" : verdict === "unchecked" ? undefined : verdict;
  const urlResult = isFrozen(program) ? undefined : reported.urlResult;
  return { service, id, port, address, weight, tags, health, program: program.name, ...(url && { url, urlResult }) };
}
