/**
 * The service instances that plugins have declared. They stay after a plugin's failure and after a restart of the
 * agent. Until the plugin declares its instances again, their health checks decide whether they are available.
 */

import { join } from "node:path";
import * as v from "valibot";
import { savedUrls, withUrls } from "../agent/data-dir/saved-urls.ts";
import { readStateFile, writeStateFile } from "../agent/data-dir/state-file.ts";
import { bootIdentity } from "../host/processes/processes.ts";
import type { PluginServiceOptions } from "../plugins/plugin.ts";
import { restartMsMax } from "../services/view/agent-restarts.ts";
import type { InstanceFiles } from "./instance-files.ts";

/** Declares a plugin's service instances. Returns a string for each: why it was refused, or "" if it was accepted. */
type Declare = (plugin: string, instances: readonly PluginServiceOptions[]) => readonly string[];

const schema = v.object({
  atMs: v.number(),
  /** Identifies the machine's boot. Files written by versions before 0.8.0 lack this field. */
  boot: v.optional(v.string()),
  instances: v.array(v.custom<PluginServiceOptions>(() => true)),
  urls: v.optional(savedUrls),
});

/**
 * Identifies the machine's boot, without the start time of process 1 that `bootIdentity` appends. That time changes
 * when the agent's own container restarts, although the containers of the service instances keep running.
 */
const machineBoot = () => bootIdentity().split(" ")[0];

export class PluginServices {
  private readonly declare: Declare;
  private readonly files: InstanceFiles | undefined;
  private readonly declared = new Map<string, readonly PluginServiceOptions[]>();

  constructor(declare: Declare, files: InstanceFiles | undefined) {
    this.declare = declare;
    this.files = files;
  }

  set(plugin: string, instances: readonly PluginServiceOptions[]): readonly string[] {
    if (instances.length === 0 && !this.declared.has(plugin)) return [];
    const problems = this.declare(plugin, instances);
    if (instances.length === 0) this.declared.delete(plugin);
    else this.declared.set(plugin, instances);
    return problems;
  }

  /** Saves each plugin's service instances in a state file for the next agent. */
  handOver(): void {
    for (const [plugin, instances] of this.files ? this.declared : [])
      writeStateFile(this.pathOf(plugin), { atMs: Date.now(), boot: machineBoot(), instances });
  }

  /**
   * Restores the service instances that `handOver` saved, and deletes the state files. Call it before the agent joins.
   * A file is ignored after a long downtime or a reboot, because the saved ports can then belong to other containers.
   */
  takeOver(): void {
    try {
      for (const { name, enabled } of this.files?.read().configs ?? []) {
        const savedState = readStateFile(this.pathOf(name), { what: "note", schema, hint: "" });
        if (savedState === undefined) continue;
        writeStateFile(this.pathOf(name), undefined);
        const hasBooted = savedState.boot !== undefined && savedState.boot !== machineBoot();
        if (enabled && !hasBooted && Math.abs(Date.now() - savedState.atMs) < restartMsMax)
          this.set(name, withUrls(savedState.instances, savedState.urls));
      }
    } catch {
      // The saved state is not essential: the plugins declare their instances again when they start.
    }
  }

  private pathOf(plugin: string): string {
    return join(this.files!.dataFolderOf(plugin), "serf-hand-over");
  }
}
