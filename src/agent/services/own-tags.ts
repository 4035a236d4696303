import { isDeepStrictEqual } from "node:util";
import { completed } from "../../async/completed.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import type { Host, LogLevel } from "../../base/host.ts";
import {
  drainReason,
  listTag,
  maintenanceOf,
  maintenanceTag,
  restartTag,
  serviceNamesIn,
} from "../../base/services.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { Tags } from "../../serf/members/member.ts";
import { checkTags } from "../../serf/members/tags.ts";
import type { Serf } from "../../serf/serf.ts";
import { checkRoom, needsList } from "../../services/announced-tags.ts";
import type { Catalog } from "../../services/catalog.ts";
import { type Declaration, readServices, toAnnounced } from "../../services/declaration.ts";
import { type Deployed, withDeploys } from "../../services/deployed.ts";
import { OwnInstances } from "../../services/own-instances.ts";
import { probeInstance } from "../../services/probe.ts";
import { declaredIn, type Sources, withConfigured, withPlugin } from "../../services/sources.ts";
import type { AgentConfig } from "../config/config.ts";
import { readSources, saveSources } from "../data-dir/instances-file.ts";
import { copyMaintenance, readMaintenance, saveMaintenance } from "../data-dir/maintenance-file.ts";
import { writeTagsFile } from "../state-files.ts";

export interface OwnTagsDeps {
  readonly host: Pick<Host, "timers" | "logger">;
  /** Not called before `start`. */
  serf(): Serf;
  log(level: LogLevel, message: string): void;
}

/** Every change of an agent's tags, instances and maintenance is checked here, then saved, and then announced. */
export class OwnTags {
  /** @internal */
  readonly instances: OwnInstances;
  /** The agent writes its tags as at its start, even if a later configuration differs. */
  private readonly config: AgentConfig;
  private readonly deps: OwnTagsDeps;
  private configured: Tags;
  private tags: Tags;
  private sources: Sources;
  /** Why the files lack the latest tags, or the latest instances. */
  private unsavedTags: string | undefined;
  private unsavedSources: string | undefined;
  private isRestarting = false;
  /** By run: the service that it keeps out of its pools, or undefined for the whole node. Their records save that. */
  private readonly drains = new Map<string, string | undefined>();

  /** Throws TAGS_TOO_LARGE, INVALID_OPTION or STATE_FILE_FAILED. */
  constructor(config: AgentConfig, restored: Tags, deps: OwnTagsDeps) {
    const reason = config.dataDir === "" ? undefined : readMaintenance(config);
    this.config = config;
    this.deps = deps;
    this.configured = config.tags;
    this.tags = reason === undefined ? restored : { ...restored, [maintenanceTag]: reason };
    this.sources = readSources(config);
    this.checkRoom(this.tags);
    if (reason === undefined) copyMaintenance(config, maintenanceOf({ tags: restored }));
    this.instances = new OwnInstances(declaredIn(this.sources), {
      timers: deps.host.timers,
      logger: deps.host.logger,
      tags: () => this.withDrain(this.isRestarting ? { ...this.tags, [restartTag]: "" } : this.tags),
      amend: (instances) => withDeploys(instances, this.deployed, this.drained),
      probe: (one, signal) => probeInstance(one, signal, () => deps.serf().localMember.address),
    });
  }

  /** @internal */
  get deployed(): readonly Deployed[] {
    return this.sources.deployed;
  }

  /** @internal */
  declares(service: string): boolean {
    return declaredIn(this.sources).some((one) => one.service === service);
  }

  /** The reasons for `serf info`, by "SERVICE/ID". The ID "*" stands for all. */
  get instanceMaintenance(): Readonly<Record<string, string>> {
    return Object.fromEntries(this.sources.maintenance.map((one) => [`${one.service}/${one.id || "*"}`, one.reason]));
  }

  /** The section of `serf info`, or undefined if the node is not in maintenance. */
  get maintenance(): Readonly<Record<string, string>> | undefined {
    const reason = maintenanceOf({ tags: this.tags });
    const hasFile = this.config.tagsFile !== "" || this.config.dataDir !== "";
    return reason === undefined ? undefined : { reason, saved: String(hasFile && this.unsavedTags === undefined) };
  }

  /** The section of `serf info`, or undefined if no change has failed to be saved. */
  get unsaved(): Readonly<Record<string, string>> | undefined {
    const problems = withoutUndefined({ tags: this.unsavedTags, instances: this.unsavedSources });
    return Object.keys(problems).length > 0 ? (problems as Record<string, string>) : undefined;
  }

  /** @internal */
  start(catalog: Catalog): void {
    if (this.maintenance !== undefined)
      this.deps.log("WARN", 'This node is in maintenance. To end it, run "serf maint -disable"');
    this.instances.start(this.deps.serf(), catalog);
  }

  /** @internal The disk may have room again for changes that it has refused. */
  stop(): void {
    this.instances.stop();
    if (this.unsavedTags !== undefined) this.saveTags(this.tags, false);
    if (this.unsavedSources !== undefined) this.saveSources(this.sources, false);
  }

  /** The tag is not saved, so the next process begins without it. Rejects with TAGS_TOO_LARGE or TIMEOUT. */
  async announceRestart(): Promise<void> {
    checkTags({ ...this.deps.serf().localMember.tags, [restartTag]: "" }, this.config.protocolVersion);
    this.isRestarting = true;
    await this.announce();
  }

  /** Shows the node or one service in maintenance. Throws TAGS_TOO_LARGE. `announce` sends the change. */
  beginDrain(runId: string, service?: string): void {
    if (service === undefined) this.checkRoom({ [maintenanceTag]: "", ...this.tags });
    else this.checkRoom(this.tags, this.sources, new Set([service]));
    this.drains.set(runId, service);
  }

  endDrain(runId: string): void {
    this.drains.delete(runId);
  }

  /** Begins the checks of the services anew, because a drained node has replaced them. */
  forgetVerdicts(service?: string): void {
    this.instances.forgetVerdicts(service);
  }

  /** @internal */
  recheck(service?: string): void {
    this.instances.recheck(service);
  }

  /** Rejects with TIMEOUT or NOT_RUNNING. */
  async announce(): Promise<void> {
    await completed((done) => this.instances.publish(this.deps.serf(), done));
  }

  /** Removes tags, then sets others. Maintenance and the tags of plugins apply even if they cannot be saved. */
  async update(set: Tags, remove: readonly string[], by: "client" | "plugin" = "client"): Promise<void> {
    const touched = { ...set, ...Object.fromEntries(remove.map((key) => [key, ""])) };
    const [names, ownNames] = [serviceNamesIn(touched), serviceNamesIn(this.tags)];
    const owned = declaredIn(this.sources).find(
      ({ service, id }) => names.includes(service) && (id === service || !ownNames.includes(service)),
    );
    if (owned !== undefined) {
      const origin = this.sources.configured.some((one) => one.service === owned.service)
        ? "the configuration"
        : "its instances";
      throw new SerfError(
        "INVALID_OPTION",
        `The tag of the service ${owned.service} follows ${origin}. Change it there`,
      );
    }
    if (Object.hasOwn(touched, listTag))
      throw new SerfError("INVALID_OPTION", `Only the agent sets the tag ${listTag}`);
    const mustSave = by === "client" && Object.keys(touched).some((key) => key !== maintenanceTag);
    this.change(this.edited(set, remove), this.sources, mustSave);
    await this.announce();
  }

  /** Only tags that changed in the configuration are set or removed, so that tags set at run time stay. */
  async reload({ tags, services }: AgentConfig): Promise<void> {
    const { configured, sources } = this;
    const changed = Object.entries(tags).filter(([name, value]) => configured[name] !== value);
    const removed = Object.keys(configured).filter((name) => !Object.hasOwn(tags, name));
    const wanted = readServices(services);
    const hasSameServices = isDeepStrictEqual(wanted, sources.configured);
    if (changed.length + removed.length === 0 && hasSameServices) return;
    const edited = this.edited(Object.fromEntries(changed), removed);
    this.change(edited, hasSameServices ? sources : withConfigured(sources, wanted), false);
    this.configured = tags;
    await this.announce();
  }

  /**
   * @internal Returns whether the change survives a restart. If it throws, nothing has changed. A full disk must not
   * keep an instance in its pools, so it refuses only a new instance, or a change with `mustSave`.
   */
  changeInstances(edit: (sources: Sources) => Sources, mustSave = false): boolean {
    const sources = edit(this.sources);
    this.change(this.tags, sources, mustSave || sources.registered.size > this.sources.registered.size);
    if (this.deps.serf().state === "alive") this.instances.publish(this.deps.serf());
    return this.config.dataDir !== "" && this.unsavedSources === undefined;
  }

  /** @internal See `withPlugin`. Throws TAGS_TOO_LARGE. */
  setPluginInstances(plugin: string, given: readonly Pick<Declaration, "health">[]): readonly string[] {
    const { sources, problems } = withPlugin(this.sources, plugin, given);
    this.changeInstances(() => sources);
    return problems;
  }

  private get drained(): ReadonlySet<string | undefined> {
    return new Set(this.drains.values());
  }

  private edited(set: Tags, remove: readonly string[]): Tags {
    return { ...Object.fromEntries(Object.entries(this.tags).filter(([name]) => !remove.includes(name))), ...set };
  }

  /** Only a change of instances can begin a list. A longer tag must not hide services from readers that know no lists. */
  private checkRoom(tags: Tags, sources = this.sources, drained = this.drained): void {
    const declared = declaredIn(sources).map((one) => toAnnounced(one));
    const instances = withDeploys(declared, sources.deployed, drained);
    const hasList = needsList(tags, instances) && (sources !== this.sources || needsList(this.tags, instances));
    checkRoom(tags, instances, this.config.protocolVersion, hasList);
  }

  private withDrain(tags: Tags): Tags {
    if (!this.drained.has(undefined)) return tags;
    try {
      const drained = { [maintenanceTag]: drainReason, ...tags };
      this.checkRoom(drained);
      return drained;
    } catch {
      return { [maintenanceTag]: "", ...tags };
    }
  }

  /** Changes nothing if it throws. */
  private change(tags: Tags, sources: Sources, mustSave: boolean): void {
    this.checkRoom(this.drained.has(undefined) ? { [maintenanceTag]: "", ...tags } : tags, sources);
    if (tags !== this.tags) this.saveTags(tags, mustSave);
    const isSaved = (["registered", "maintenance", "deployed"] as const).every(
      (it) => sources[it] === this.sources[it],
    );
    if (!isSaved && this.config.dataDir !== "") this.saveSources(sources, mustSave);
    const returns = this.maintenance !== undefined && maintenanceOf({ tags }) === undefined;
    this.tags = tags;
    this.sources = sources;
    // Maintenance is the time to replace a service, so the verdicts from before its end do not count.
    if (returns) this.instances.set([]);
    this.instances.set(declaredIn(sources));
  }

  /** Saves before sending, so that a restart does not revert what other members have seen. */
  private saveTags(tags: Tags, mustSave: boolean): void {
    const { tagsFile, dataDir } = this.config;
    const reason = maintenanceOf({ tags });
    const isReasonSaved = this.unsavedTags === undefined && reason === maintenanceOf({ tags: this.tags });
    if (tagsFile !== "") {
      this.unsavedTags = this.write(() => writeTagsFile(tagsFile, tags), mustSave);
      if (!isReasonSaved && this.unsavedTags === undefined) copyMaintenance(this.config, reason);
    } else if (dataDir !== "" && !isReasonSaved)
      this.unsavedTags = this.write(() => saveMaintenance(this.config, reason), false);
  }

  private saveSources(sources: Sources, mustSave: boolean): void {
    this.unsavedSources = this.write(() => saveSources(this.config.dataDir, sources), mustSave);
  }

  /** Returns the problem if the file cannot be written. With `mustSave`, it throws that. */
  private write(save: () => void, mustSave: boolean): string | undefined {
    try {
      save();
      return undefined;
    } catch (error) {
      const problem = messageOf(error);
      this.deps.log(mustSave ? "ERR" : "WARN", mustSave ? problem : `A restart undoes the last change. ${problem}`);
      if (mustSave) throw error;
      return problem;
    }
  }
}
