import { SerfError } from "../base/errors.ts";
import type { KeyedOptions } from "../base/options/keyed-options.ts";
import type { TimerSource } from "../plugins/runtime/scheduler.ts";
import type { FromThread, PluginDescription, ThreadSetup } from "../plugins/thread/messages.ts";
import type { SpawnThread } from "./worker-thread.ts";

const inspectTimeoutMs = 30_000;

export interface Inspection {
  readonly description: PluginDescription;
  /** The plugin's options, including the `key=value` arguments of a command (`setup.texts`). */
  readonly options: KeyedOptions;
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
