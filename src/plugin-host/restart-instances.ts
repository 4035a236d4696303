import { messageOf, SerfError } from "../base/errors.ts";
import type { InstanceConfig } from "./instance-config.ts";
import type { PluginHost } from "./plugin-host.ts";
import type { PluginInstance } from "./plugin-instance.ts";

export interface Restart {
  /** The new configuration of each plugin instance. */
  readonly configs: ReadonlyMap<PluginInstance, InstanceConfig>;
  /** Called while the plugin instances are stopped. */
  apply?(): void;
  /** Called when all have started. If it fails, the restart has failed. */
  confirm(): void | Promise<void>;
  /** Called after a failure, while the plugin instances are stopped again. */
  undo?(): void;
}

interface Change extends Pick<PluginInstance, "automatic" | "cause" | "config"> {
  readonly instance: PluginInstance;
  readonly before: InstanceConfig;
}

/**
 * Restarts plugin instances with new configurations or new code. If one fails, all return to their previous ones, and
 * this rejects. On success, a plugin instance that was started automatically counts as installed.
 */
export async function restartInstances(host: PluginHost, { apply, configs, confirm, undo }: Restart): Promise<void> {
  const changes = [...configs].map(([instance, config]): Change => {
    return { instance, config, before: instance.config, cause: instance.cause, automatic: instance.automatic };
  });
  const dependants = changes.flatMap(({ instance }) => host.dependantsOf(instance)).filter((one) => !configs.has(one));
  // Clear `automatic` for the restart. Otherwise the host would remove the plugin instance once its dependants stop.
  for (const { instance } of changes) instance.automatic = false;
  // Dependants stop first and start again when the plugin instance runs.
  await Promise.all(dependants.map((dependant) => dependant.halt()));
  await Promise.all(changes.map(({ config, instance }) => instance.halt(config.enabled ? "stopped" : "removed")));
  let hasFailed = false;
  try {
    apply?.();
    await startChanged(changes);
    await confirm();
  } catch (error) {
    hasFailed = true;
    await Promise.all(changes.map(({ instance }) => instance.halt()));
    undo?.();
    await startPrevious(changes);
    throw error instanceof SerfError ? error : new SerfError("PLUGIN_FAILED", messageOf(error), { cause: error });
  } finally {
    for (const dependant of dependants) dependant.begin();
    for (const { automatic, instance } of changes) instance.automatic = hasFailed && automatic;
  }
}

async function startChanged(changes: readonly Change[]): Promise<void> {
  for (const { before, config, instance } of changes) {
    instance.config = config;
    const isChange = before.enabled && JSON.stringify(before.options) !== JSON.stringify(config.options);
    if (config.enabled) instance.begin(isChange ? "change" : "addition");
  }
  const problems = await Promise.all(changes.map(({ instance }) => instance.settled()));
  const at = problems.findIndex((problem) => problem !== undefined);
  if (at >= 0) throw new Error(changes.length > 1 ? `${changes[at]!.config.name}: ${problems[at]}` : problems[at]);
}

async function startPrevious(changes: readonly Change[]): Promise<void> {
  for (const { before, cause, instance } of changes) {
    instance.config = before;
    if (before.enabled) instance.begin(cause);
  }
  await Promise.all(changes.map(({ instance }) => instance.settled()));
}
