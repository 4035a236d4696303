import { isDeepStrictEqual } from "node:util";
import { LogBuffer } from "../agent/log/log-buffer.ts";
import { messageOf } from "../base/errors.ts";
import type { LogLevel } from "../base/host.ts";
import { Backoff } from "../base/limits/backoff.ts";
import { escapeUnprintable } from "../base/text/unprintable.ts";
import type { PluginEnding, PluginMember, StartCause } from "../plugins/plugin.ts";
import type { PluginNotice } from "../plugins/runtime/link.ts";
import type { TimerSource } from "../plugins/runtime/scheduler.ts";
import type { PluginDescription } from "../plugins/thread/messages.ts";
import type { PluginState } from "../rpc/plugin-actions.ts";
import type { AnnouncedBalancer } from "../services/consumers/balancer-tag.ts";
import type { InstanceConfig } from "./instance-config.ts";
import type { PluginSession, SessionListener } from "./plugin-session.ts";

/** The delay after the first failure. It doubles with each further failure. */
const retryMsMin = 1_000;
const retryMsMax = 60_000;
/** If a plugin ran at least this long before it failed, the retry delay starts again at `retryMsMin`. */
const backoffResetMs = 60_000;

const linesPerMessageMax = 32;

export interface InstanceDeps {
  readonly timers: TimerSource;
  /** Starts a thread for the plugin instance. Throws if there is no such plugin or the agent is stopping. */
  createSession(config: InstanceConfig, listener: SessionListener, cause: StartCause): PluginSession;
  readVersion(config: InstanceConfig): string | undefined;
  /** Called after each change of state. */
  changed(): void;
  removeServices(): void;
  announceBalancer(balancer: AnnouncedBalancer | undefined): void;
  saveBalancer(balancer: AnnouncedBalancer | undefined): void;
  saveServed(config: InstanceConfig | undefined): void;
  log(level: LogLevel, line: string): void;
}

/** A plugin instance. It keeps the state, the log and the schedule of retries across its threads (sessions). */
export class PluginInstance {
  config: InstanceConfig;
  /** True if the plugin instance was not installed, and runs only because other plugins need it. */
  isAutomatic: boolean;
  state: PluginState = "disabled";
  /** The plugin's description, from the last session in which the plugin loaded. */
  description: PluginDescription | undefined;
  /** The version of the code that the session has loaded. A folder can have newer code by now. */
  version: string | undefined;
  status = "";
  /** The names of the failed members that the plugin keeps in its pools. */
  keptMemberNames: readonly string[] = [];
  /** The endpoints of those failed members. They stay in the pools because they still accept connections. */
  failOpenEndpoints: ReadonlySet<string> = new Set();
  /** False while the plugin's balancer does not serve its pools at all, not even with the previous options. */
  isServing = true;
  /** The last configuration with which the plugin's load balancer served its pools. It survives agent restarts. */
  lastServedConfig: InstanceConfig | undefined;
  /** The balancer that this node announces for the plugin instance. */
  balancer: AnnouncedBalancer | undefined;
  problem = "";
  restarts = 0;
  /** Why the plugin is being started. Retries keep the same cause until a start succeeds. */
  cause: StartCause = "restart";
  /** The problem with the plugin instance's file, or an empty string. */
  fileProblem = "";
  /**
   * Set if the configuration in the plugin instance's file failed to load at the agent's start, so that
   * `lastServedConfig` runs instead. Commands such as `serf plugin configure` edit this refused configuration, so they
   * can correct the file.
   */
  refusedConfig: InstanceConfig | undefined;
  readonly logs = new LogBuffer(512, 4096);
  session: PluginSession | undefined;
  /** True from `standBy` until a thread has started or ended. Meanwhile the plugin instance counts as running. */
  isOnStandby = false;

  private readonly deps: InstanceDeps;
  private shouldRun = false;
  private readonly backoff = new Backoff(retryMsMin, retryMsMax);
  private runningSinceMs: number | undefined;
  private cancelRetry: (() => void) | undefined;
  private readonly startWaiters: ((problem: string | undefined) => void)[] = [];

  constructor(config: InstanceConfig, automatic: boolean, deps: InstanceDeps) {
    this.config = config;
    this.isAutomatic = automatic;
    this.deps = deps;
  }

  get name(): string {
    return this.config.name;
  }

  /** Whether other plugins can call this one. That includes standby, in which the first call starts the thread. */
  get takesCalls(): boolean {
    return this.state === "running" || this.isOnStandby;
  }

  /** Marks the plugin instance as running without a thread. The first call to the plugin starts the thread. */
  standBy(): void {
    this.isOnStandby = true;
    this.enterState("running");
  }

  /** Starts the thread of a plugin instance on standby. Resolves when the plugin runs or the thread has ended. */
  async wake(): Promise<void> {
    this.load();
    await Promise.race([this.waitForStart(), this.session?.ended]);
  }

  /** Loads the plugin in a thread, where it waits for `startLoaded`. Does nothing if there is a thread already. */
  load(cause = this.cause): void {
    if (this.session !== undefined) return;
    this.cause = cause;
    this.cancelRetry?.();
    this.shouldRun = true;
    this.status = "";
    this.keptMemberNames = [];
    this.isServing = true;
    this.problem = "";
    this.version = this.deps.readVersion(this.config);
    this.enterState("loading");
    try {
      this.session = this.deps.createSession(this.config, this.createListener(), cause);
    } catch (error) {
      this.receiveEnd(messageOf(error));
    }
  }

  /** Starts the loaded plugin. Call this only when all plugins that it needs are running. */
  startLoaded(selfName: string, members: readonly PluginMember[]): void {
    this.session?.start(selfName, members);
    this.enterState("starting");
  }

  /** Stops the plugin and does not start it again. Resolves when its thread and programs have ended. */
  async stop(ending: PluginEnding = "stopped"): Promise<void> {
    this.shouldRun = false;
    this.isOnStandby = false;
    if (ending === "removed") this.setServed(undefined);
    this.cancelRetry?.();
    this.enterState(this.session === undefined ? "disabled" : "stopping");
    await this.session?.stop(undefined, ending);
    if (ending !== "removed") return;
    this.deps.removeServices();
    this.announceDisabled(this.balancer);
  }

  /**
   * A balancer can keep running while its plugin is disabled, so it stays announced, and deploys still consider it.
   * That needs a known address or ports: without them, nobody could test whether the balancer has stopped since.
   */
  announceDisabled(balancer: AnnouncedBalancer | undefined): void {
    this.announceBalancer(balancer?.frontend || balancer?.ports ? balancer : undefined);
  }

  announceBalancer(balancer: AnnouncedBalancer | undefined): void {
    if (balancer === undefined || !isDeepStrictEqual(balancer, this.balancer)) this.deps.saveBalancer(balancer);
    this.balancer = balancer;
    this.deps.announceBalancer(balancer);
  }

  /** Restarts the plugin without counting a failure. */
  restart(why: string): void {
    if (this.session === undefined || this.state === "stopping") return;
    this.log("INFO", `starting again: ${why}`);
    this.enterState("stopping");
    void this.session.stop();
  }

  /** Ends the session as failed. */
  fail(reason: string): void {
    void this.session?.stop(reason);
  }

  /** Resolves to undefined once the plugin runs, or if it is disabled. If it cannot start, resolves to the reason. */
  waitForStart(): Promise<string | undefined> {
    if (this.state === "running" || this.state === "disabled") return Promise.resolve(undefined);
    if (this.state === "failed") return Promise.resolve(this.problem);
    return new Promise((resolve) => this.startWaiters.push(resolve));
  }

  /** Resolves the pending `waitForStart` calls with `reason`, because a plugin that this one needs has failed. */
  reportBlocked(reason: string): void {
    for (const resolve of this.startWaiters.splice(0)) resolve(reason);
  }

  log(level: LogLevel, line: string): void {
    // Log each line of a stack trace separately, so that each has the prefix of the plugin.
    for (const part of line.split("\n", linesPerMessageMax)) {
      const printable = escapeUnprintable(part);
      this.logs.append(level, `${new Date().toISOString()} [${level}] ${printable}`);
      this.deps.log(level, printable);
    }
  }

  setServed(config: InstanceConfig | undefined): void {
    if (JSON.stringify(config) !== JSON.stringify(this.lastServedConfig)) this.deps.saveServed(config);
    this.lastServedConfig = config;
  }

  private createListener(): SessionListener {
    return {
      loaded: (description) => {
        this.description = description;
        if (this.state === "loading") this.enterState("waiting");
      },
      started: () => {
        this.cause = "restart";
        // After an upgrade, a third-party plugin may have stopped being a balancer. Withdraw its old announcement then.
        if (this.config.origin.kind !== "built-in" && !this.description?.balancer && this.balancer)
          this.announceBalancer(undefined);
        this.isOnStandby = false;
        this.runningSinceMs = this.deps.timers.nowMs();
        this.enterState("running");
        this.log("INFO", "running");
        for (const sentence of this.description?.notes ?? []) this.log("WARN", sentence);
        for (const resolve of this.startWaiters.splice(0)) resolve(undefined);
      },
      notice: (notice) => this.receiveNotice(notice),
      ended: (reason) => this.receiveEnd(reason),
    };
  }

  private receiveNotice(notice: Exclude<PluginNotice, { kind: "failed" }>): void {
    if (notice.kind === "log") this.log(notice.level, notice.line);
    if (notice.kind === "kept") this.keptMemberNames = notice.names.map(String);
    if (notice.kind === "kept") this.failOpenEndpoints = new Set(notice.endpoints);
    if (notice.kind === "serving") this.isServing = notice.serving !== "none";
    if (notice.kind === "serving" && notice.serving === "current" && this.shouldRun) this.setServed(this.config);
    if (notice.kind === "balancer") this.announceBalancer(notice.balancer);
    if (notice.kind === "status") this.status = escapeUnprintable(notice.text);
    if (notice.kind !== "problem") return;
    const problem = escapeUnprintable(notice.text ?? "");
    if (problem !== this.problem && problem !== "") this.log("WARN", problem);
    this.problem = problem;
  }

  private receiveEnd(reason: string | undefined): void {
    this.session = undefined;
    this.isOnStandby = false;
    const healthy =
      this.runningSinceMs !== undefined && this.deps.timers.nowMs() - this.runningSinceMs >= backoffResetMs;
    this.runningSinceMs = undefined;
    this.status = "";
    this.keptMemberNames = [];
    this.failOpenEndpoints = new Set();
    if (!this.shouldRun) {
      this.enterState("disabled");
      return;
    }
    if (reason === undefined) {
      this.load();
      return;
    }
    if (healthy) this.backoff.reset();
    const retryMs = this.backoff.nextMs();
    this.problem = escapeUnprintable(reason);
    this.log("ERR", `failed: ${reason}. Restarting in ${retryMs / 1000} s`);
    this.cancelRetry = this.deps.timers.after(retryMs, () => {
      this.restarts += 1;
      this.load();
    });
    this.enterState("failed");
    for (const resolve of this.startWaiters.splice(0)) resolve(this.problem);
  }

  private enterState(state: PluginState): void {
    this.state = state;
    this.deps.changed();
  }
}
