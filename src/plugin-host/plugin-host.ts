/** Manages the plugin instances of one agent: starts them in order of their dependencies and sends them events. */

import { SerfError } from "../base/errors.ts";
import type { Logger } from "../base/host.ts";
import { ChildProcesses } from "../host/processes/child-processes.ts";
import type { BuiltInPlugin } from "../plugins/built-in/index.ts";
import type { PluginMember, PluginSignal, RpcAccess, StartCause } from "../plugins/plugin.ts";
import type { PluginOccurrence, RequestInput } from "../plugins/runtime/link.ts";
import type { TimerSource } from "../plugins/runtime/scheduler.ts";
import type { PluginInstanceView } from "../rpc/plugin-actions.ts";
import type { SerfEvent } from "../serf/events/events.ts";
import { AgentServices } from "./agent-services.ts";
import { type HostedAgent, toPluginMember } from "./hosted-agent.ts";
import { builtInConfig, describeOrigin, type InstanceConfig } from "./instance-config.ts";
import type { InstanceFiles } from "./instance-files.ts";
import { readVersion } from "./package-records.ts";
import { PluginInstance } from "./plugin-instance.ts";
import type { PluginServices } from "./plugin-services.ts";
import { PluginSession, type SessionListener } from "./plugin-session.ts";
import { codePathOf, sourceOf } from "./sources.ts";
import type { SpawnThread } from "./worker-thread.ts";

export interface PluginHostOptions {
  readonly agent: HostedAgent;
  /** Returns the settings with which a plugin can connect to the agent as an RPC client. A reload can change the key. */
  readonly rpcAccess: () => RpcAccess;
  readonly services: PluginServices;
  readonly spawn: SpawnThread;
  readonly timers: TimerSource;
  readonly logger: Logger;
  /** The built-in plugins by name. */
  readonly builtIn: Readonly<Record<string, Omit<BuiltInPlugin, "load">>>;
  /** The plugin directory. Without it, the agent forgets its plugins when it exits. */
  readonly files: InstanceFiles | undefined;
}

export class PluginHost {
  readonly instances = new Map<string, PluginInstance>();
  readonly options: PluginHostOptions;
  /** The exit code that a plugin has chosen for the agent's process, or 0. */
  exitCode = 0;
  private readonly unsubscribers: (() => void)[] = [];
  private isReconciling = false;
  private needsAnotherPass = false;
  private isStopping = false;

  constructor(options: PluginHostOptions) {
    this.options = options;
    const { agent } = options;
    agent.catalog.isKept = (endpoint) =>
      [...this.instances.values()].some((one) => one.failOpenEndpoints.has(endpoint));
    agent.catalog.onChange((name) => this.forEachSession((session) => session.memberChanged(name)));
    this.unsubscribers.push(this.followJoining());
    this.unsubscribers.push(agent.onEvent((event) => this.receiveEvent(event)));
  }

  /** Adds a plugin instance without starting it. Its method `load` starts it. */
  add(config: InstanceConfig, automatic = false): PluginInstance {
    const instance = new PluginInstance(config, automatic, {
      timers: this.options.timers,
      createSession: (current, listener, cause) => this.createSession(current, listener, cause),
      readVersion: (current) => this.versionOf(current),
      changed: () => this.reconcileInstances(),
      removeServices: () => void this.options.services.set(config.name, []),
      announceBalancer: (balancer) => this.options.agent.announceBalancer(config.name, balancer),
      saveBalancer: (balancer) => this.options.files?.writeBalancer(config.name, balancer),
      saveServed: (served) => this.options.files?.writeServed(config.name, served),
      log: (level, line) => this.options.logger.log(level, `plugin.${config.name}: ${line}`),
    });
    this.instances.set(config.name, instance);
    return instance;
  }

  /** Forgets a plugin instance that has stopped, and stops announcing its balancer to the cluster. */
  delete(name: string): void {
    this.instances.get(name)?.announceBalancer(undefined);
    this.instances.delete(name);
  }

  /** Notifies all plugins of a signal that the agent's process received. */
  signal(signal: PluginSignal): void {
    this.forEachSession((session) => session.forwardOccurrence({ kind: "signal", signal }));
  }

  /** Restarts the plugins that have asked for an RPC key that no longer holds, because they could not connect again. */
  restartHoldersOfOldKey(): void {
    const { authKey } = this.options.rpcAccess();
    for (const instance of this.instances.values())
      if ((instance.session?.givenRpcAccess?.authKey ?? authKey) !== authKey) instance.restart("rpc_auth has changed");
  }

  /** Stops all plugin instances, dependants first. None can start afterwards. */
  async stop(): Promise<void> {
    this.isStopping = true;
    this.options.services.handOver();
    for (const end of this.unsubscribers.splice(0)) end();
    const begun = new Set<PluginInstance>();
    const stopped = new Map<PluginInstance, Promise<void>>();
    const haltInOrder = (instance: PluginInstance): Promise<void> => {
      begun.add(instance);
      const before = this.dependantsOf(instance).map((one) =>
        begun.has(one) ? (stopped.get(one) ?? Promise.resolve()) : haltInOrder(one),
      );
      const done = Promise.all(before).then(() => instance.stop());
      stopped.set(instance, done);
      return done;
    };
    await Promise.all([...this.instances.values()].map((one) => stopped.get(one) ?? haltInOrder(one)));
  }

  /** Kills the programs of all plugins at once, because the process is about to exit. */
  killChildProcesses(): void {
    this.forEachSession((session) => session.killChildProcesses());
  }

  /** Returns the plugin instances that need `base` and are not disabled. */
  dependantsOf(base: PluginInstance): PluginInstance[] {
    return [...this.instances.values()].filter(
      (instance) =>
        instance !== base &&
        instance.state !== "disabled" &&
        instance.description?.buildsOn.includes(base.config.plugin) &&
        this.findDependency(base.config.plugin) === base,
    );
  }

  /**
   * Returns the plugin instance that other plugins use if they depend on `plugin`. Among the enabled instances of
   * `plugin`, that is the one named like the plugin, or else the first.
   */
  findDependency(plugin: string): PluginInstance | undefined {
    const enabled = [...this.instances.values()].filter(({ config }) => config.plugin === plugin && config.enabled);
    return enabled.find(({ name }) => name === plugin) ?? enabled[0];
  }

  view(instance: PluginInstance): PluginInstanceView {
    const { name, config, state, status, keptMemberNames, problem, fileProblem, restarts, isAutomatic } = instance;
    const consumer = this.consumerOf(instance);
    const version = instance.session ? instance.version : this.versionOf(config);
    return {
      instance: name,
      plugin: config.plugin,
      state: state === "running" && !instance.isServing ? "waiting" : state,
      status,
      ...(keptMemberNames.length > 0 && { kept: keptMemberNames }),
      problem: fileProblem || problem,
      restarts,
      startedFor: isAutomatic ? this.dependantsOf(instance).map((dependant) => dependant.name) : [],
      from: describeOrigin(config.origin),
      ...(version && { version }),
      ...(consumer && { consumer }),
    };
  }

  private versionOf(config: InstanceConfig): string | undefined {
    return config.origin.kind === "built-in"
      ? undefined
      : readVersion(codePathOf(config.origin, this.options.files?.packagesFolder(config.name)));
  }

  /**
   * Returns how drains must ask the plugin. Until a third-party plugin is loaded, its declaration is unknown. It counts
   * as a balancer meanwhile if it has announced one in an earlier run.
   */
  private consumerOf({ balancer, config, description }: PluginInstance): PluginInstanceView["consumer"] {
    if (description?.balancer) return "balancer";
    if (config.origin.kind === "built-in") return this.options.builtIn[config.plugin]?.consumer;
    return balancer && "balancer";
  }

  private receiveEvent(event: SerfEvent): void {
    if (event.kind === "query") {
      this.forEachSession((session) => session.forwardQuery(event));
      return;
    }
    const occurrence = toOccurrence(event);
    this.forEachSession((session) => session.forwardOccurrence(occurrence));
  }

  private forEachSession(act: (session: PluginSession) => void): void {
    for (const { session } of this.instances.values()) if (session !== undefined) act(session);
  }

  private createSession(config: InstanceConfig, listener: SessionListener, cause: StartCause): PluginSession {
    if (this.isStopping) throw new SerfError("NOT_RUNNING", "the agent is stopping");
    const { agent, rpcAccess, spawn, timers, files } = this.options;
    const source = sourceOf(config, files?.packagesFolder(config.name));
    const setup = { source, instance: config.name, options: config.options, cause };
    const deps = {
      spawn,
      timers,
      services: new AgentServices(agent, (exitCode) => this.leave(exitCode)),
      rpcAccess,
      childProcesses: new ChildProcesses(),
      findMember: (name: string) => this.findMember(name),
      members: () => this.members(),
      setInstances: (input: RequestInput<"set-instances">) => this.options.services.set(config.name, input),
      dataDirectory: () => this.makeDataDirectory(config.name),
      rivals: () => this.rivalsOf(config, cause),
      use: (input: RequestInput<"use">) => this.callDependency(input),
    };
    return new PluginSession(setup, deps, listener);
  }

  private async makeDataDirectory(name: string): Promise<string> {
    const { files } = this.options;
    if (files !== undefined) return files.dataFolder(name);
    throw new SerfError("NOT_SUPPORTED", "This agent has no directory for plugins. Start it with -plugin-dir");
  }

  /**
   * Returns the other instances of `plugin` that take precedence over the instance `name`, if both want the same file
   * or address. An instance whose balancer has served its pools before always takes precedence. If neither has served,
   * the other one takes precedence if an operator has just added or changed `name`. At the agent's start, the first in
   * alphabetical order does.
   */
  private rivalsOf({ name, plugin }: InstanceConfig, cause: StartCause): InstanceConfig[] {
    const losesTo = (other: string) =>
      !this.instances.get(name)?.lastServedConfig && (cause !== "restart" || other < name);
    return [...this.instances.values()]
      .filter(({ config }) => config.name !== name && config.plugin === plugin && config.enabled)
      .flatMap(({ lastServedConfig, config }) => lastServedConfig ?? (losesTo(config.name) ? config : []));
  }

  /** Reports the local member to the plugins as changed whenever this node starts or stops looking for its cluster. */
  private followJoining(): () => void {
    const { serf } = this.options.agent;
    let wasSeeking = serf.joining.isSeekingCluster;
    return serf.joining.watch(() => {
      if (serf.joining.isSeekingCluster === wasSeeking) return;
      wasSeeking = !wasSeeking;
      this.forEachSession((session) => session.memberChanged(serf.localMember.name));
    });
  }

  private leave(exitCode: number): Promise<void> {
    const { agent } = this.options;
    // If the agent is already leaving, as after `serf leave`, a failure would make its supervisor start it again.
    if (agent.serf.state === "alive") this.exitCode = exitCode;
    return agent.leave();
  }

  private members(): readonly PluginMember[] {
    return this.options.agent.serf.members().flatMap(({ name }) => this.findMember(name) ?? []);
  }

  private findMember(name: string): PluginMember | undefined {
    const { serf, catalog } = this.options.agent;
    const found = serf.membership.member(name);
    const member = found && toPluginMember(found);
    if (found === undefined || member === undefined) return undefined;
    const pooled = catalog.inPools(found);
    return {
      ...member,
      ...(serf.joining.isSeekingCluster && name === serf.localMember.name && { isJoining: true }),
      ...(pooled !== found && { inPools: toPluginMember(pooled) }),
    };
  }

  private async callDependency({ plugin, method, args }: RequestInput<"use">): Promise<unknown> {
    const base = this.findDependency(plugin);
    if (base?.isOnStandby) await base.wake();
    if (base?.session === undefined || base.state !== "running")
      throw new SerfError("PLUGIN_FAILED", `${plugin} is not running`);
    return base.session.call("api", method, args);
  }

  /**
   * Starts, restarts and removes plugin instances as their dependencies require. Each such step changes a state, which
   * calls this method again. That inner call only asks for another pass of the loop.
   */
  private reconcileInstances(): void {
    this.needsAnotherPass = true;
    if (this.isReconciling || this.isStopping) return;
    this.isReconciling = true;
    while (this.needsAnotherPass) {
      this.needsAnotherPass = false;
      for (const instance of [...this.instances.values()]) this.reconcileInstance(instance);
    }
    this.isReconciling = false;
  }

  private reconcileInstance(instance: PluginInstance): void {
    const { state, description, isAutomatic } = instance;
    if (isAutomatic && this.dependantsOf(instance).length === 0) {
      this.instances.delete(instance.name);
      void instance.stop().then(() => this.options.services.set(instance.name, []));
      return;
    }
    const bases = description?.buildsOn ?? [];
    if (state === "waiting") this.startIfDependenciesRun(instance, bases);
    if (state !== "starting" && state !== "running") return;
    const lost = bases.find((plugin) => !this.findDependency(plugin)?.takesCalls);
    if (lost !== undefined) instance.restart(`${lost}, which it needs, is not running`);
  }

  private startIfDependenciesRun(instance: PluginInstance, plugins: readonly string[]): void {
    if (this.dependsOn(instance, instance)) {
      instance.fail(`circular dependency: it needs ${plugins.join(", ")}, which needs ${instance.config.plugin}`);
      return;
    }
    for (const plugin of plugins) {
      const base = this.findDependency(plugin) ?? this.addAutomatic(plugin);
      if (base === undefined) {
        instance.fail(`it needs ${plugin}, which is not installed or is disabled`);
        return;
      }
      if (base.state === "failed") instance.reportBlocked(`${base.name}, which it needs, failed: ${base.problem}`);
    }
    if (!plugins.every((plugin) => this.findDependency(plugin)?.takesCalls)) return;
    instance.startLoaded(this.options.agent.serf.localMember.name, this.members());
  }

  /** Returns whether `instance` needs `other`, directly or indirectly. */
  private dependsOn(instance: PluginInstance, other: PluginInstance, seen = new Set<PluginInstance>()): boolean {
    for (const plugin of instance.description?.buildsOn ?? []) {
      const base = this.findDependency(plugin);
      if (base === other) return true;
      if (base === undefined || seen.has(base)) continue;
      seen.add(base);
      if (this.dependsOn(base, other, seen)) return true;
    }
    return false;
  }

  private addAutomatic(plugin: string): PluginInstance | undefined {
    // Do not replace a disabled or broken plugin instance of that name: the operator intends it to be used.
    if (!Object.hasOwn(this.options.builtIn, plugin) || this.instances.has(plugin)) return undefined;
    const base = this.add(builtInConfig(plugin), true);
    if (this.options.builtIn[plugin]!.startsOnDemand) {
      base.standBy();
      // Create the data directory now, so that the plugin directory looks the same before and after the thread starts.
      void this.makeDataDirectory(plugin).catch(() => undefined);
    } else base.load();
    return base;
  }
}

function toOccurrence(event: Exclude<SerfEvent, { kind: "query" }>): PluginOccurrence {
  if (event.kind === "user") {
    const { name, payload, lamportTime } = event;
    return { kind: "user", event: { name, payload, lamportTime } };
  }
  return {
    kind: "members",
    event: event.kind,
    members: event.members.flatMap((member) => toPluginMember(member) ?? []),
  };
}
