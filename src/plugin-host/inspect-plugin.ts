import { SerfError } from "../base/errors.ts";
import type { KeyedOptions } from "../base/options/keyed-options.ts";
import type { TimerSource } from "../plugins/runtime/scheduler.ts";
import type { FromThread, PluginDescription, ThreadSetup } from "../plugins/thread/messages.ts";
import type { InstanceConfig } from "./instance-config.ts";
import type { PluginHostOptions } from "./plugin-host.ts";
import { sourceOf } from "./sources.ts";
import type { SpawnThread } from "./worker-thread.ts";

const inspectTimeoutMs = 30_000;

export interface Inspection {
  readonly description: PluginDescription;
  /** The plugin's options, including the `key=value` arguments of a command (`setup.texts`). */
  readonly options: KeyedOptions;
}

export interface InspectOptions extends Pick<ThreadSetup, "texts" | "describeOnly"> {
  /** Default: the folder that the plugin instance uses. */
  readonly packagesFolder?: string | undefined;
}

/** Like `inspectPlugin`, for the configuration of a plugin instance. */
export async function inspectConfig(
  { files, spawn, timers }: Pick<PluginHostOptions, "files" | "spawn" | "timers">,
  config: InstanceConfig,
  { packagesFolder = files?.packagesFolder(config.name), ...more }: InspectOptions = {},
): Promise<Inspection> {
  const setup = { source: sourceOf(config, packagesFolder), instance: config.name, options: config.options, ...more };
  return inspectPlugin(setup, spawn, timers);
}

/**
 * Loads a plugin in a temporary thread and checks its options, without starting it. Rejects with PLUGIN_INVALID if the
 * module is not a plugin or its options are wrong.
 */
export async function inspectPlugin(setup: ThreadSetup, spawn: SpawnThread, timers: TimerSource): Promise<Inspection> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string): void => {
      reject(new SerfError("PLUGIN_INVALID", reason));
      finish();
    };
    const thread = spawn(setup, {
      received: (message: FromThread) => {
        if (message.kind === "notice" && message.notice.kind === "failed") fail(message.notice.reason);
        if (message.kind !== "loaded") return;
        // Resolve before `finish` terminates the thread, because `ended` would otherwise reject the promise.
        resolve({ description: message.description, options: message.options });
        finish();
      },
      ended: (why) => fail(why),
    });
    const cancel = timers.after(inspectTimeoutMs, () =>
      fail(`Loading the plugin took longer than ${inspectTimeoutMs / 1000} s`),
    );
    const finish = (): void => {
      cancel();
      thread.terminate();
    };
  });
}
