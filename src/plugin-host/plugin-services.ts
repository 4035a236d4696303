/**
 * The instances of services that plugins have declared. They outlast a plugin's failure and a restart of the agent, until
 * the plugin declares them anew. Their checks decide meanwhile.
 */

import { join } from "node:path";
import * as v from "valibot";
import { savedUrls, urlsIn, withoutUrl, withUrls } from "../agent/data-dir/saved-urls.ts";
import { readStateFile, writeStateFile } from "../agent/data-dir/state-file.ts";
import { bootIdentity } from "../host/processes/processes.ts";
import type { PluginServiceOptions } from "../plugins/plugin.ts";
import { restartMsMax } from "../services/view/restarts.ts";
import type { InstanceFiles } from "./instance-files.ts";

/** Returns a problem for each instance, which is empty if it is accepted. */
type Declare = (plugin: string, instances: readonly PluginServiceOptions[]) => readonly string[];

const schema = v.object({
  atMs: v.number(),
  /** Absent before 0.8.0. */
  boot: v.optional(v.string()),
  instances: v.array(v.custom<PluginServiceOptions>(() => true)),
  urls: v.optional(savedUrls),
});

/** Leaves out the start of process 1. An agent in a container of its own restarts while the other containers run on. */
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

  /** Leaves a state file for the next process, which can be of an older version. */
  handOver(): void {
    for (const [plugin, instances] of this.files ? this.declared : [])
      writeStateFile(this.pathOf(plugin), {
        atMs: Date.now(),
        boot: machineBoot(),
        instances: instances.map(withoutUrl),
        urls: urlsIn(instances),
      });
  }

  /**
   * Call it before the agent joins. A state file counts once, and only for a restart: after a pause or a boot, its
   * ports can belong to other containers.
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
      // The plugins declare their instances in a moment.
    }
  }

  private pathOf(plugin: string): string {
    return join(this.files!.dataFolderOf(plugin), "serf-hand-over");
  }
}
