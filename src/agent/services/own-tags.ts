import { isDeepStrictEqual } from "node:util";
import { completed } from "../../async/completed.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import type { LogLevel } from "../../base/host.ts";
import type { ServiceVerdict } from "../../base/service-instance.ts";
import { drainReason, maintenanceOf, maintenanceTag, restartTag, serviceNamesIn } from "../../base/services.ts";
import type { HealthCheck } from "../../checks/health-check.ts";
import { explainResult } from "../../checks/status.ts";
import type { Tags } from "../../serf/members/member.ts";
import { checkTags, sameTags } from "../../serf/members/tags.ts";
import type { Serf } from "../../serf/serf.ts";
import type { AgentConfig } from "../config/config.ts";
import { copyMaintenance, readMaintenance, saveMaintenance } from "../data-dir/maintenance-file.ts";
import { writeTagsFile } from "../state-files.ts";
import { announcedTags, checkRoom } from "./announced-tags.ts";
import { readServices, type ServiceDeclaration } from "./declaration.ts";
import { ServiceWatch } from "./service-watch.ts";

export interface OwnTagsDeps {
  /** Not called before `start`. */
  serf(): Pick<Serf, "localMember" | "setTags" | "state">;
  log(level: LogLevel, message: string): void;
}

/** The only writer of an agent's tags: those that were set, its services with their verdicts, and maintenance. */
export class OwnTags {
  /** The agent writes its tags as at its start, even if a later configuration differs. */
  private readonly config: AgentConfig;
  private readonly deps: OwnTagsDeps;
  private configured: Tags;
  private tags: Tags;
  private services: readonly ServiceDeclaration[];
  private isRestarting = false;
  /** The runs that keep this node out of its pools. Their records save that. */
  private readonly drains = new Set<string>();
  private readonly watches = new Map<string, ServiceWatch>();

  /** Throws TAGS_TOO_LARGE, INVALID_OPTION or STATE_FILE_FAILED. */
  constructor(config: AgentConfig, restored: Tags, deps: OwnTagsDeps) {
    const reason = config.dataDir === "" ? undefined : readMaintenance(config);
    this.config = config;
    this.deps = deps;
    this.configured = config.tags;
    this.tags = reason === undefined ? restored : { ...restored, [maintenanceTag]: reason };
    this.services = readServices(config.services);
    checkRoom(this.tags, this.services, config.protocolVersion);
    if (reason === undefined) copyMaintenance(config, maintenanceOf({ tags: restored }));
  }

  /** The tags that other members see. */
  get announced(): Tags {
    const tags = this.isRestarting ? { ...this.tags, [restartTag]: "" } : this.tags;
    return announcedTags(this.withDrain(tags), this.services, (name) => this.watches.get(name)?.verdict ?? "starting");
  }

  /** The checks of the services, by service. */
  get checks(): readonly (readonly [service: string, check: HealthCheck])[] {
    return [...this.watches].map(([service, { check }]) => [service, check]);
  }

  /** Asks the check of a service to run now. */
  runCheck(service: string): void {
    void this.watches.get(service)?.loop.runNow();
  }

  /** The section of `serf info`, or undefined if the node is not in maintenance. */
  get maintenance(): Readonly<Record<string, string>> | undefined {
    const reason = maintenanceOf({ tags: this.tags });
    const saved = String(this.config.tagsFile !== "" || this.config.dataDir !== "");
    return reason === undefined ? undefined : { reason, saved };
  }

  start(): void {
    if (this.maintenance !== undefined)
      this.deps.log("WARN", 'This node is in maintenance. To end it, run "serf maint -disable"');
    this.watch([]);
  }

  stop(): void {
    for (const watch of this.watches.values()) watch.stop();
    this.watches.clear();
  }

  /** The tag is not saved, so the next process begins without it. Rejects with TAGS_TOO_LARGE or TIMEOUT. */
  async announceRestart(): Promise<void> {
    checkTags({ ...this.announced, [restartTag]: "" }, this.config.protocolVersion);
    this.isRestarting = true;
    await this.announce();
  }

  /** Shows the node in maintenance, besides any of the operator. Throws TAGS_TOO_LARGE. `announce` sends the change. */
  beginDrain(runId: string): void {
    checkRoom({ [maintenanceTag]: "", ...this.tags }, this.services, this.config.protocolVersion);
    this.drains.add(runId);
  }

  endDrain(runId: string): void {
    this.drains.delete(runId);
  }

  /** Begins the checks of the services anew, because a drained node has replaced them. */
  forgetVerdicts(): void {
    this.stop();
    this.watch([]);
  }

  /** Rejects with TIMEOUT or NOT_RUNNING. */
  async announce(): Promise<void> {
    await completed((done) => this.deps.serf().setTags(this.announced, done));
  }

  /** Removes tags, then sets others. */
  async update(set: Tags, remove: readonly string[]): Promise<void> {
    const touched = serviceNamesIn({ ...set, ...Object.fromEntries(remove.map((key) => [key, ""])) });
    const owned = this.services.find(({ name }) => touched.includes(name));
    if (owned !== undefined)
      throw new SerfError(
        "INVALID_OPTION",
        `The tag of the service ${owned.name} follows the configuration. Change it there`,
      );
    this.change(set, remove, this.services);
    await this.announce();
  }

  /** Only tags that changed in the configuration are set or removed, so that tags set at run time stay. */
  async reload({ tags, services }: AgentConfig): Promise<void> {
    const { configured, announced } = this;
    const changed = Object.entries(tags).filter(([name, value]) => configured[name] !== value);
    const removed = Object.keys(configured).filter((name) => !Object.hasOwn(tags, name));
    const wanted = readServices(services);
    if (changed.length + removed.length === 0 && isDeepStrictEqual(wanted, this.services)) return;
    this.change(Object.fromEntries(changed), removed, wanted);
    this.configured = tags;
    if (!sameTags(announced, this.announced)) await this.announce();
  }

  private withDrain(tags: Tags): Tags {
    if (this.drains.size === 0) return tags;
    try {
      const drained = { [maintenanceTag]: drainReason, ...tags };
      checkRoom(drained, this.services, this.config.protocolVersion);
      return drained;
    } catch {
      return { [maintenanceTag]: "", ...tags };
    }
  }

  /** Changes nothing if it throws. */
  private change(set: Tags, remove: readonly string[], services: readonly ServiceDeclaration[]): void {
    const kept = Object.entries(this.tags).filter(([name]) => !remove.includes(name));
    const tags = { ...Object.fromEntries(kept), ...set };
    checkRoom(this.drains.size > 0 ? { [maintenanceTag]: "", ...tags } : tags, services, this.config.protocolVersion);
    this.save(tags);
    // Maintenance is the time to replace a service, so the verdicts from before its end do not count.
    const returns = this.maintenance !== undefined && maintenanceOf({ tags }) === undefined;
    if (returns) this.stop();
    const before = returns ? [] : this.services;
    this.tags = tags;
    this.services = services;
    if (this.deps.serf().state !== "shutdown") this.watch(before);
  }

  /** Saves before sending, so that a restart does not revert what other members have seen. */
  private save(tags: Tags): void {
    const { tagsFile, dataDir } = this.config;
    const reason = maintenanceOf({ tags });
    let isSaved = false;
    try {
      if (tagsFile !== "") writeTagsFile(tagsFile, tags);
      isSaved = tagsFile !== "";
      if (dataDir !== "" && reason !== maintenanceOf({ tags: this.tags })) saveMaintenance(this.config, reason);
    } catch (error) {
      this.deps.log(isSaved ? "WARN" : "ERR", messageOf(error));
      if (!isSaved) throw error;
    }
  }

  /** A service whose check changes keeps its verdict until the first result, so that a reload empties no pool. */
  private watch(before: readonly ServiceDeclaration[]): void {
    const former = new Map(this.watches);
    const verdictOf = ({ name, port }: ServiceDeclaration): ServiceVerdict =>
      before.some((one) => one.name === name && one.port === port)
        ? (former.get(name)?.verdict ?? "unchecked")
        : "starting";
    for (const [name, watch] of former) {
      if (this.services.some((service) => isDeepStrictEqual(service, watch.declaration))) continue;
      watch.stop();
      this.watches.delete(name);
    }
    for (const service of this.services) {
      if (service.check === undefined || this.watches.has(service.name)) continue;
      const watch = new ServiceWatch(service, service.check, {
        firstVerdict: verdictOf(service),
        address: () => this.deps.serf().localMember.address,
        changed: (check) => this.announceVerdict(service.name, check),
      });
      this.watches.set(service.name, watch);
    }
  }

  private announceVerdict(service: string, check: HealthCheck): void {
    const { state } = check;
    const serf = this.deps.serf();
    const what = state === "warning" ? "has a warning" : `is ${state}`;
    this.deps.log(state === "up" ? "INFO" : "WARN", `Service ${service} ${what}: ${explainResult(check)}`);
    // After a timeout, the node has the tags and continues to send them.
    if (serf.state === "alive" && !sameTags(serf.localMember.tags, this.announced))
      serf.setTags(this.announced, () => undefined);
  }
}
