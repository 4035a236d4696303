/** Saves an agent's tags, maintenance and instances for a restart, and tracks the changes that could not be saved. */

import { maintenanceOf, maintenanceTag } from "../../base/cluster/services.ts";
import { messageOf } from "../../base/errors.ts";
import type { LogLevel } from "../../base/host.ts";
import type { Tags } from "../../serf/members/member.ts";
import type { OwnState } from "../../services/own/own-instances.ts";
import type { AgentConfig } from "../config/config.ts";
import { readSources, saveSources } from "../data-dir/instances-file.ts";
import { copyMaintenance, readMaintenance, saveMaintenance } from "../data-dir/maintenance-file.ts";
import { writeTagsFile } from "../state-files.ts";

type Part = "tags" | "instances";

const savedSources = ["registered", "maintenance", "deployed", "crashed"] as const;

export class OwnFiles {
  /** The error message for each part whose latest change could not be written to its file. */
  readonly unsaved = new Map<Part, string>();
  /** The configuration at the agent's start. A reload does not change which files are written. */
  private readonly config: AgentConfig;
  private readonly log: (level: LogLevel, message: string) => void;

  constructor(config: AgentConfig, log: (level: LogLevel, message: string) => void) {
    this.config = config;
    this.log = log;
  }

  /** Whether a restart finds the latest change of this part. */
  isSaved(part: Part): boolean {
    const { dataDir, tagsFile } = this.config;
    const hasFile = dataDir !== "" || (part === "tags" && tagsFile !== "");
    return hasFile && !this.unsaved.has(part);
  }

  /** `restored` are the tags of the configuration or of the tags file. Throws INVALID_OPTION or STATE_FILE_FAILED. */
  read(restored: Tags): OwnState {
    const { config } = this;
    const reason = config.dataDir === "" ? undefined : readMaintenance(config);
    const sources = readSources(config);
    if (reason !== undefined) return { tags: { ...restored, [maintenanceTag]: reason }, sources };
    copyMaintenance(config, maintenanceOf({ tags: restored }));
    return { tags: restored, sources };
  }

  /** A change is saved before it is sent, so that a restart does not revert what other members have seen. */
  save(before: OwnState, next: OwnState, mustSave: boolean): void {
    if (next.tags !== before.tags) this.saveTags(next.tags, maintenanceOf(before), mustSave);
    if (savedSources.some((key) => next.sources[key] !== before.sources[key])) this.saveInstances(next, mustSave);
  }

  /** Tries again to save the changes that could not be saved, because the disk may have free space again. */
  saveAgain(state: OwnState): void {
    if (this.unsaved.has("tags")) this.saveTags(state.tags, maintenanceOf(state), false);
    if (this.unsaved.has("instances")) this.saveInstances(state, false);
  }

  private saveTags(tags: Tags, formerReason: string | undefined, mustSave: boolean): void {
    const { config } = this;
    const reason = maintenanceOf({ tags });
    const isReasonSaved = reason === formerReason && !this.unsaved.has("tags");
    if (config.tagsFile !== "") {
      this.write("tags", () => writeTagsFile(config.tagsFile, tags), mustSave);
      if (!isReasonSaved && this.isSaved("tags")) copyMaintenance(config, reason);
    } else if (config.dataDir !== "" && !isReasonSaved) {
      this.write("tags", () => saveMaintenance(config, reason), false);
    }
  }

  private saveInstances({ sources }: OwnState, mustSave: boolean): void {
    const { dataDir } = this.config;
    if (dataDir !== "") this.write("instances", () => saveSources(dataDir, sources), mustSave);
  }

  private write(part: Part, save: () => void, mustSave: boolean): void {
    try {
      save();
      this.unsaved.delete(part);
    } catch (error) {
      if (mustSave) {
        this.log("ERR", messageOf(error));
        throw error;
      }
      this.log("WARN", `A restart undoes the last change. ${messageOf(error)}`);
      this.unsaved.set(part, messageOf(error));
    }
  }
}
