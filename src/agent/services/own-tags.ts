/** The changes that clients, plugins and reloads make to an agent's tags and instances. */

import { isDeepStrictEqual } from "node:util";
import { listTag, maintenanceOf, maintenanceTag, serviceNamesIn } from "../../base/cluster/services.ts";
import { SerfError } from "../../base/errors.ts";
import type { Host, LogLevel } from "../../base/host.ts";
import type { Tags } from "../../serf/members/member.ts";
import type { Serf } from "../../serf/serf.ts";
import { type Declaration, readServices } from "../../services/own/declaration.ts";
import { OwnInstances, type OwnState } from "../../services/own/own-instances.ts";
import { requestUrl } from "../../services/own/own-urls.ts";
import { probeInstance } from "../../services/own/probe.ts";
import {
  mergeDeclarations,
  type PluginInstance,
  type Sources,
  withConfigured,
  withPlugin,
} from "../../services/own/sources.ts";
import type { ReleasePolicy } from "../../services/releases/own-releases.ts";
import type { Catalog } from "../../services/view/catalog.ts";
import type { AgentConfig } from "../config/config.ts";
import { OwnFiles } from "./own-files.ts";

type Section = Readonly<Record<string, string>>;

interface OwnTagsDeps {
  readonly host: Pick<Host, "clock" | "timers" | "logger">;
  /** Not called before `start`. */
  serf(): Serf;
  releasePolicy(): ReleasePolicy;
  log(level: LogLevel, message: string): void;
}

/** @internal */
export class OwnTags {
  readonly instances: OwnInstances;
  private readonly deps: OwnTagsDeps;
  private readonly files: OwnFiles;
  /** The tags of the last configuration. */
  private configured: Tags;

  /** Throws TAGS_TOO_LARGE, INVALID_OPTION or STATE_FILE_FAILED. */
  constructor(config: AgentConfig, restored: Tags, deps: OwnTagsDeps) {
    const { clock, timers, logger } = deps.host;
    this.deps = deps;
    this.configured = config.tags;
    this.files = new OwnFiles(config, deps.log);
    this.instances = new OwnInstances(this.files.read(restored), {
      clock,
      timers,
      logger,
      protocolVersion: config.protocolVersion,
      probe: (one, signal) => probeInstance(one, signal, () => deps.serf().localMember.address),
      requestUrl,
      releasePolicy: deps.releasePolicy,
      save: (before, next, mustSave) => this.files.save(before, next, mustSave),
    });
  }

  /** The section `maintenance` of `serf info`, or undefined if the node is not in maintenance. */
  get maintenance(): Section | undefined {
    const reason = maintenanceOf(this.instances.state);
    return reason === undefined ? undefined : { reason, saved: String(this.files.isSaved("tags")) };
  }

  /** The section `instance_maintenance` of `serf info`: the reasons by "SERVICE/ID". The ID "*" means all instances. */
  get instanceMaintenance(): Section {
    const { maintenance } = this.instances.state.sources;
    return Object.fromEntries(maintenance.map((one) => [`${one.service}/${one.id || "*"}`, one.reason]));
  }

  /** The section `unsaved` of `serf info`, or undefined if no change has failed to be saved. */
  get unsaved(): Section | undefined {
    return this.files.unsaved.size > 0 ? Object.fromEntries(this.files.unsaved) : undefined;
  }

  start(catalog: Catalog): void {
    if (this.maintenance !== undefined)
      this.deps.log("WARN", 'This node is in maintenance. To end it, run "serf maint -disable"');
    this.instances.start(this.deps.serf(), catalog);
  }

  stop(): void {
    this.instances.stop();
    this.files.saveAgain(this.instances.state);
  }

  /** Removes tags, then sets others. Maintenance and the tags of plugins apply even if they cannot be saved. */
  async update(set: Tags, remove: readonly string[], by: "client" | "plugin" = "client"): Promise<void> {
    const touched = { ...set, ...Object.fromEntries(remove.map((key) => [key, ""])) };
    this.expectEditable(touched);
    const mustSave = by === "client" && Object.keys(touched).some((key) => key !== maintenanceTag);
    this.change({ tags: this.withEditedTags(set, remove) }, mustSave);
    await this.instances.announce();
  }

  /** Only tags that changed in the configuration are set or removed, so that tags set at run time stay. */
  async reload({ tags, services }: AgentConfig): Promise<void> {
    const { configured } = this;
    const { sources } = this.instances.state;
    const changed = Object.entries(tags).filter(([name, value]) => configured[name] !== value);
    const removed = Object.keys(configured).filter((name) => !Object.hasOwn(tags, name));
    const wanted = readServices(services);
    const hasSameServices = isDeepStrictEqual(wanted, sources.configured);
    // The list of instances also shows what the handlers allow.
    if (changed.length + removed.length === 0 && hasSameServices) return this.instances.announceChanges();
    const edited = this.withEditedTags(Object.fromEntries(changed), removed);
    this.change({ tags: edited, sources: hasSameServices ? sources : withConfigured(sources, wanted) }, false);
    this.configured = tags;
    await this.instances.announce();
  }

  /**
   * Returns whether the change survives a restart. If this throws, nothing has changed. If saving fails, a new instance
   * is refused, but other changes apply: a full disk must not keep an instance in its pools.
   */
  changeInstances(edit: (sources: Sources) => Sources): boolean {
    const before = this.instances.state.sources;
    const sources = edit(before);
    this.instances.change({ sources }, { mustSave: sources.registered.size > before.registered.size });
    this.instances.announceChanges();
    return this.files.isSaved("instances");
  }

  /** Replaces the instances that a plugin reports. Returns each instance's problem, or "". Throws TAGS_TOO_LARGE. */
  setPluginInstances(plugin: string, given: readonly PluginInstance[]): readonly string[] {
    const { sources, problems, renames } = withPlugin(this.instances.state.sources, plugin, given);
    this.instances.change({ sources }, { renames });
    this.instances.announceChanges();
    return problems;
  }

  /** Throws INVALID_OPTION if one of the tags is one that the agent derives from its instances. */
  private expectEditable(touched: Tags): void {
    const { tags, sources } = this.instances.state;
    const touchedServices = serviceNamesIn(touched);
    const servicesByHand = serviceNamesIn(tags);
    // A service tag that the operator set by hand counts as an instance whose ID is the service's name. Such a tag
    // stays editable, even if the service also has declared instances with other IDs.
    const ownsTag = ({ service, id }: Declaration) => id === service || !servicesByHand.includes(service);
    const owner = mergeDeclarations(sources).find((one) => touchedServices.includes(one.service) && ownsTag(one));
    if (owner !== undefined) {
      const isConfigured = sources.configured.some((one) => one.service === owner.service);
      const origin = isConfigured ? "the configuration" : "its instances";
      throw new SerfError(
        "INVALID_OPTION",
        `The tag of the service ${owner.service} follows ${origin}. Change it there`,
      );
    }
    if (Object.hasOwn(touched, listTag))
      throw new SerfError("INVALID_OPTION", `Only the agent sets the tag ${listTag}`);
  }

  private withEditedTags(set: Tags, remove: readonly string[]): Tags {
    const kept = Object.entries(this.instances.state.tags).filter(([name]) => !remove.includes(name));
    return { ...Object.fromEntries(kept), ...set };
  }

  private change(parts: Partial<OwnState>, mustSave: boolean): void {
    const wasInMaintenance = this.maintenance !== undefined;
    this.instances.change(parts, { mustSave });
    if (wasInMaintenance && this.maintenance === undefined) this.instances.checks.checkAgain("after maintenance");
  }
}
