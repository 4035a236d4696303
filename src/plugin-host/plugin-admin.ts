/** Carries out the operator's changes of plugins. Each is checked before it is applied, and reverted if it fails. */

import { isAbsolute } from "node:path";
import { messageOf, SerfError } from "../base/errors.ts";
import { nearestWord, suggestWord } from "../base/text/nearest-word.ts";
import { SerialQueue } from "../host/serial-queue.ts";
import { waitAtMost } from "../host/wait-at-most.ts";
import { isPluginName } from "../plugins/runtime/declaration.ts";
import type { PluginDescription } from "../plugins/thread/messages.ts";
import { type Inspection, type InspectOptions, inspectConfig } from "./inspect-plugin.ts";
import { builtInConfig, describeOrigin, type InstanceConfig, type InstanceOrigin } from "./instance-config.ts";
import { parsePackageSpec } from "./npm.ts";
import type { PluginHost } from "./plugin-host.ts";
import type { PluginInstance } from "./plugin-instance.ts";
import { PluginPackages } from "./plugin-packages.ts";
import { restartInstances } from "./restart-instances.ts";
import { findEntry } from "./sources.ts";

/** The longest wait for a plugin instance to finish starting, before it is disabled or removed. */
const startWaitMsMax = 5_000;

type OptionArguments = readonly (readonly [key: string, text: string])[];

export class PluginAdmin {
  private readonly host: PluginHost;
  private readonly packages: PluginPackages;
  /** The operator's changes run one after another. */
  private readonly changes = new SerialQueue();

  constructor(host: PluginHost) {
    this.host = host;
    this.packages = new PluginPackages(host, (config, description) => this.checkDependencies(config, description, []));
  }

  /** Starts the plugin instances of the plugin directory. An invalid file does not affect the others. */
  start(): void {
    const { files, logger } = this.host.options;
    this.packages.recover();
    try {
      const { configs, broken } = files?.read() ?? { configs: [], broken: [] };
      for (const config of configs) this.host.add(config);
      for (const { name, problem } of broken) this.addBroken(name, problem);
      for (const instance of [...this.host.instances.values()]) void this.startSavedInstance(instance);
    } catch (error) {
      logger.log("ERR", `plugins: ${messageOf(error)}`);
    }
  }

  /** Describes an installed plugin instance or a built-in plugin. Rejects with PLUGIN_UNKNOWN. */
  async describe(
    name: string,
  ): Promise<{ readonly description: PluginDescription; readonly instance?: PluginInstance }> {
    const instance = this.host.instances.get(name);
    if (instance !== undefined) {
      const { description } = await this.inspect(instance.config).catch((error: unknown) => {
        if (instance.description === undefined) throw error;
        return { description: instance.description };
      });
      return { description, instance };
    }
    if (!Object.hasOwn(this.host.options.builtIn, name)) throw this.unknownPlugin(name);
    const { description } = await this.inspect(builtInConfig(name), { describeOnly: true });
    return { description };
  }

  /**
   * Installs a plugin and starts it. On failure, installs nothing and rejects with PLUGIN_UNKNOWN, PLUGIN_INVALID,
   * PLUGIN_IN_USE, PLUGIN_FAILED or PLUGIN_FILE_FAILED.
   */
  install(what: string, as: string, texts: OptionArguments): Promise<PluginInstance> {
    return this.changes.run(async () => {
      if (as !== "") this.checkNameIsFree(as);
      const isBuiltIn = Object.hasOwn(this.host.options.builtIn, what);
      const spec = isBuiltIn ? undefined : parsePackageSpec(what);
      if (spec === undefined) {
        const origin = isBuiltIn ? ({ kind: "built-in" } as const) : this.findFolder(what);
        return this.addOrReplace(
          await this.buildCheckedConfig({ ...builtInConfig(isBuiltIn ? what : "unnamed"), origin }, as, { texts }),
        );
      }
      return this.packages.prepare(spec, undefined, async ({ activate, folder, origin }) => {
        const config = await this.buildCheckedConfig({ ...builtInConfig("unnamed"), origin }, as, {
          texts,
          packagesFolder: folder,
        });
        await activate(async () => void (await this.addOrReplace(config)));
        return this.find(config.name);
      });
    });
  }

  /**
   * Changes a plugin instance to another version of its package, and keeps its options and data. An empty `source`
   * means the registry's latest version. On failure, keeps the previous code and rejects as `install` does.
   */
  upgrade(name: string, source: string): Promise<PluginInstance> {
    return this.changes.run(async () => {
      const instance = this.find(name);
      await this.packages.upgrade(instance, this.savedConfigOf(instance), source, (config) => this.save(config));
      this.setFileProblem(instance, "");
      return instance;
    });
  }

  /** Changes a plugin instance's options. On failure, keeps the previous options and rejects as `install` does. */
  configure(name: string, texts: OptionArguments): Promise<PluginInstance> {
    return this.changes.run(async () => {
      const instance = this.find(name);
      const saved = this.savedConfigOf(instance);
      const { options } = await this.inspect(saved, { texts });
      await this.replace(instance, { ...saved, options }, true);
      this.setFileProblem(instance, "");
      return instance;
    });
  }

  /** Enables a plugin instance. Resolves even if the start fails: the state shows that, and the start is retried. */
  enable(name: string): Promise<PluginInstance> {
    return this.changes.run(async () => {
      const instance = this.find(name);
      this.save({ ...this.savedConfigOf(instance), enabled: true });
      const cause = instance.config.enabled ? instance.cause : "addition";
      instance.config = { ...instance.config, enabled: true };
      instance.load(cause);
      await instance.waitForStart();
      return instance;
    });
  }

  /** Stops and disables a plugin instance. Rejects with PLUGIN_IN_USE while other plugins need it. */
  disable(name: string): Promise<PluginInstance> {
    return this.changes.run(async () => {
      const instance = this.findUnused(name);
      const config = { ...this.savedConfigOf(instance), enabled: false };
      this.save(config);
      instance.config = config;
      this.setFileProblem(instance, "");
      await this.stopForGood(instance);
      return instance;
    });
  }

  /** Removes a plugin instance but keeps its data directory. Rejects as `disable` does. */
  remove(name: string): Promise<void> {
    return this.changes.run(async () => {
      const instance = this.findUnused(name);
      const { files } = this.host.options;
      const packagesFolder = files?.packagesFolder(name);
      files?.remove(name);
      await this.stopForGood(instance);
      this.host.delete(name);
      await this.packages.removeUnused(instance.config.origin, packagesFolder);
    });
  }

  /**
   * Reads the plugin files again and applies the differences. If a change cannot be applied, the problem is logged and
   * the plugin instance keeps its configuration.
   */
  reload(): Promise<void> {
    return this.changes.run(async () => {
      const { configs, broken } = this.host.options.files?.read() ?? { configs: [], broken: [] };
      const names = [...configs, ...broken].map(({ name }) => name);
      for (const instance of [...this.host.instances.values()]) {
        if (instance.isAutomatic || names.includes(instance.name)) continue;
        await this.stopForGood(instance);
        this.host.delete(instance.name);
      }
      for (const config of configs) await this.applyFile(config);
      for (const { name, problem } of broken) {
        const instance = this.host.instances.get(name);
        if (instance === undefined) this.addBroken(name, problem);
        else this.setFileProblem(instance, problem);
      }
    });
  }

  /** Throws PLUGIN_UNKNOWN. */
  find(name: string): PluginInstance {
    const instance = this.host.instances.get(name);
    if (instance === undefined) throw this.unknownInstance(name);
    return instance;
  }

  /**
   * Starts a plugin instance when the agent starts. If the file of a balancer plugin has a mistake, the plugin runs
   * with its last working configuration, as it would after SIGHUP. Otherwise its load balancer, which may still be
   * running, would keep outdated servers.
   */
  private async startSavedInstance(instance: PluginInstance): Promise<void> {
    const { config } = instance;
    const served = this.host.options.files?.readServed(config.name);
    instance.lastServedConfig = served;
    const balancer = this.host.options.files?.readBalancer(config.name);
    if (!config.enabled) instance.announceDisabled(balancer);
    // Announce a third-party plugin's balancer before the plugin is loaded. Its code may fail to load, while the
    // balancer still runs, and deploys must then still know of the balancer.
    else if (balancer && config.origin.kind !== "built-in") instance.announceBalancer(balancer);
    if (config.enabled) instance.load();
    if (instance.state === "disabled") return instance.setServed(undefined);
    const problem = instance.fileProblem || (await instance.waitForStart());
    if (!served || !problem || instance.description !== undefined || instance.config !== config) return;
    if (JSON.stringify(served) === JSON.stringify(config)) return;
    instance.config = served;
    instance.load();
    this.setFileProblem(instance, `the changed file is not applied: ${problem}`, config.enabled ? config : undefined);
  }

  private async applyFile(config: InstanceConfig): Promise<void> {
    const instance = this.host.instances.get(config.name);
    if (instance === undefined) {
      const added = this.host.add(config);
      if (config.enabled) added.load("addition");
      return;
    }
    this.setFileProblem(instance, "");
    if (!instance.isAutomatic && JSON.stringify(instance.config) === JSON.stringify(config)) return;
    try {
      await this.inspect(config);
      await this.replace(instance, config, false);
    } catch (error) {
      this.setFileProblem(instance, `the changed file is not applied: ${messageOf(error)}`);
    }
  }

  private setFileProblem(instance: PluginInstance, problem: string, refused?: InstanceConfig): void {
    instance.fileProblem = problem;
    instance.refusedConfig = refused;
    if (problem !== "") instance.log("ERR", problem);
  }

  private addBroken(name: string, problem: string): void {
    const instance = this.host.add({ ...builtInConfig("unknown"), name, enabled: false });
    instance.state = "failed";
    this.setFileProblem(instance, problem);
  }

  /** Resolves to the checked configuration of a new plugin instance. */
  private async buildCheckedConfig(given: InstanceConfig, as: string, how: InspectOptions): Promise<InstanceConfig> {
    const { description, options } = await this.inspect(given, how);
    const name = as === "" ? description.name : as;
    this.checkNameIsFree(name);
    const config = { ...given, name, plugin: description.name, options };
    await this.checkDependencies(config, description, []);
    return config;
  }

  private async addOrReplace(config: InstanceConfig): Promise<PluginInstance> {
    const automatic = this.host.instances.get(config.name);
    if (automatic === undefined) return this.addNew(config);
    await this.replace(automatic, config, true);
    return automatic;
  }

  private async addNew(config: InstanceConfig): Promise<PluginInstance> {
    const instance = this.host.add(config);
    instance.load("addition");
    try {
      const problem = await instance.waitForStart();
      if (problem !== undefined)
        throw new SerfError("PLUGIN_FAILED", `Cannot start ${config.name}: ${problem}. Nothing was installed`);
      this.save(config);
      return instance;
    } catch (error) {
      await instance.stop();
      this.host.delete(config.name);
      this.host.options.services.set(config.name, []);
      throw error;
    }
  }

  private async replace(instance: PluginInstance, config: InstanceConfig, saves: boolean): Promise<void> {
    try {
      const confirm = () => (saves ? this.save(config) : undefined);
      await restartInstances(this.host, { configs: new Map([[instance, config]]), confirm });
    } catch (error) {
      const problem = `Cannot change ${config.name}: ${messageOf(error)}. It keeps its former options`;
      throw new SerfError("PLUGIN_FAILED", problem, { cause: error });
    }
  }

  private inspect(config: InstanceConfig, how?: InspectOptions): Promise<Inspection> {
    return inspectConfig(this.host.options, config, how);
  }

  /** Checks that all dependencies of a plugin are available, and that none of them is circular. */
  private async checkDependencies(
    config: InstanceConfig,
    { name, buildsOn }: PluginDescription,
    trail: readonly string[],
  ) {
    if (trail.includes(name))
      throw new SerfError("PLUGIN_INVALID", `Circular dependency: ${[...trail, name].join(" needs ")}`);
    for (const plugin of buildsOn) {
      const base =
        this.host.findDependency(plugin)?.config ??
        (Object.hasOwn(this.host.options.builtIn, plugin) && builtInConfig(plugin));
      if (!base)
        throw new SerfError("PLUGIN_INVALID", `${config.plugin} needs the plugin ${plugin}. Install ${plugin} first`);
      const { description } = await this.inspect(base);
      await this.checkDependencies(base, description, [...trail, name]);
    }
  }

  private findFolder(what: string): InstanceOrigin {
    if (!isAbsolute(what)) throw this.unknownPlugin(what);
    findEntry(what);
    return { kind: "folder", folder: what };
  }

  /**
   * Stops a plugin instance that is being disabled or removed. A starting plugin first gets time to finish its start,
   * because only a running plugin can undo its changes to files outside its data directory, such as /etc/hosts.
   */
  private async stopForGood(instance: PluginInstance): Promise<void> {
    await waitAtMost(instance.waitForStart(), startWaitMsMax, { timers: this.host.options.timers });
    await instance.stop("removed");
  }

  private findUnused(name: string): PluginInstance {
    const instance = this.find(name);
    const dependants = this.host.dependantsOf(instance).map((dependant) => dependant.name);
    if (instance.isAutomatic)
      throw new SerfError(
        "PLUGIN_IN_USE",
        `${name} was started automatically, because ${describeWhoNeeds(dependants)} it`,
      );
    if (dependants.length > 0)
      throw new SerfError(
        "PLUGIN_IN_USE",
        `${describeWhoNeeds(dependants)} ${name}. Disable or remove ${dependants.join(", ")} first`,
      );
    return instance;
  }

  /**
   * Returns the configuration that the plugin instance's file has, for a command that will change and save it. Throws
   * if an operator has edited the file, and the agent could not use that edit: the command would overwrite it.
   * `refusedConfig` is the exception, because it holds the edit.
   */
  private savedConfigOf({ fileProblem, refusedConfig, config }: PluginInstance): InstanceConfig {
    if (fileProblem === "" || refusedConfig !== undefined) return refusedConfig ?? config;
    throw new SerfError(
      "PLUGIN_FILE_FAILED",
      `${fileProblem}. Correct the file and send SIGHUP to the agent, or remove the plugin`,
    );
  }

  private checkNameIsFree(name: string): void {
    if (!isPluginName(name))
      throw new SerfError(
        "PLUGIN_INVALID",
        `Invalid instance name "${name}": use 1 to 32 lower-case letters, digits and dashes`,
      );
    const taken = this.host.instances.get(name);
    if (taken === undefined || taken.isAutomatic) return;
    const upgrade = taken.config.origin.kind === "package" ? `. To change its version, use "serf plugin upgrade"` : "";
    const problem = `${name} is already installed. To install another instance, add -as NAME${upgrade}`;
    throw new SerfError("PLUGIN_IN_USE", problem);
  }

  private save(config: InstanceConfig): void {
    this.host.options.files?.write(config);
  }

  private unknownInstance(name: string): SerfError {
    const installed = [...this.host.instances.keys()];
    const advice = suggestWord(name, installed, '"serf plugin list" shows all instances');
    const refusal = nearestWord(name, installed) === undefined ? "unknown-plugin-instance" : undefined;
    return new SerfError("PLUGIN_UNKNOWN", `No plugin instance named "${name}". ${advice}`, { refusal });
  }

  private unknownPlugin(name: string): SerfError {
    const origin = this.host.instances.get(name)?.config.origin;
    const from = origin && describeOrigin(origin);
    if (from) return new SerfError("PLUGIN_UNKNOWN", `No plugin named "${name}". That instance is from ${from}`);
    const advice = suggestWord(
      name,
      [...this.host.instances.keys(), ...Object.keys(this.host.options.builtIn)],
      '"serf plugin search" lists the built-in plugins. To install from a folder, use its path. To install from npm, use npm:NAME',
    );
    return new SerfError("PLUGIN_UNKNOWN", `No plugin named "${name}". ${advice}`);
  }
}

/** Returns "web needs" or "web, api need". */
function describeWhoNeeds(names: readonly string[]): string {
  return `${names.join(", ")} ${names.length === 1 ? "needs" : "need"}`;
}
