/** Small JSON files that keep a plugin's state across restarts. No function here rejects: they log their failures. */

import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import * as v from "valibot";
import { messageOf } from "../../base/errors.ts";
import type { PluginContext } from "../plugin.ts";
import { SerialQueue } from "../system.ts";
import { writeFileChecked } from "./checked-file.ts";

export type StateFolder = Pick<PluginContext, "dataDirectory" | "logger">;

const retryMs = 5_000;

interface SaveState {
  /** Saves of one file run one after another, so that the retry of an old save cannot overwrite a newer state. */
  readonly queue: SerialQueue;
  /** Whether the last save has failed. Only the first failure in a row is logged. */
  hasFailed: boolean;
  retry?: NodeJS.Timeout;
}

/** The saves of each plugin instance, by file name. The logger identifies the instance, because each has its own. */
const saveStates = new WeakMap<StateFolder["logger"], Map<string, SaveState>>();

/** Resolves to undefined if the state file is missing or damaged. */
export async function readPluginState<T>(
  context: StateFolder,
  name: string,
  schema: v.GenericSchema<unknown, T>,
): Promise<T | undefined> {
  const folder = await context.dataDirectory().catch(() => undefined);
  if (folder === undefined) return undefined;
  const path = join(folder, name);
  try {
    return v.parse(schema, JSON.parse(await readFile(path, "utf8")));
  } catch (error) {
    // The parsers' messages can quote the content, which can have secrets.
    const { code = "it is damaged" } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT") context.logger.warn(`Cannot read ${path}: ${code}. The plugin continues without that state`);
    return undefined;
  }
}

/** Removes the state file if `savedState` is undefined. After a failure, it resolves to false, and keeps trying. */
export function savePluginState(context: StateFolder, name: string, savedState: object | undefined): Promise<boolean> {
  const { logger } = context;
  const files = saveStates.get(logger) ?? new Map<string, SaveState>();
  const saving = files.get(name) ?? { queue: new SerialQueue(), hasFailed: false };
  saveStates.set(logger, files.set(name, saving));
  return saving.queue.run(async () => {
    clearTimeout(saving.retry);
    const problem = await write(context, name, savedState).catch((error) =>
      // An agent without a plugin directory keeps no state, so there is nothing to try again.
      error?.code === "NOT_SUPPORTED" ? undefined : messageOf(error),
    );
    const hadFailed = saving.hasFailed;
    saving.hasFailed = problem !== undefined;
    if (!saving.hasFailed) return true;
    if (!hadFailed) logger.warn(`Cannot save ${name}: ${problem}. The plugin keeps trying`);
    saving.retry = setTimeout(() => savePluginState(context, name, savedState), retryMs).unref();
    return false;
  });
}

async function write(context: StateFolder, name: string, savedState: object | undefined): Promise<undefined> {
  const path = join(await context.dataDirectory(), name);
  if (savedState === undefined) await rm(path, { force: true });
  else await writeFileChecked({ path, content: JSON.stringify(savedState), mode: 0o600 });
}

/** For a file that may hold valid state of another format or configuration. Such state is ignored without a warning. */
export function ifMatching<T>(schema: v.GenericSchema<unknown, T>): v.GenericSchema<unknown, T | undefined> {
  return v.fallback(v.optional(schema), undefined);
}
