/**
 * The state file that records what a load balancer has loaded. It describes the program, so it stays when the plugin's
 * instance is removed.
 */

import * as v from "valibot";
import { type OptionDeclarations, resolveOptions } from "../../base/options/options.ts";
import { readPluginState, type StateFolder, savePluginState } from "../files/plugin-state.ts";
import { digestOf } from "../members/known-members.ts";
import type { State } from "./reconciler.ts";

/**
 * serf-ts 0.4.0 uses this name too. After a downgrade it overwrites the file, so the next upgrade finds no stale state.
 */
export const stateFileName = "pools.json";

export interface SavedState<O> extends State<O> {
  /** The options with which the instance was disabled or removed, until it has started again. */
  readonly retired?: O | undefined;
}

/** Adds the defaults of options that were saved without them. */
export function savedOptions(declarations: OptionDeclarations) {
  return v.pipe(
    v.record(v.string(), v.unknown()),
    v.transform((saved) => resolveOptions(declarations, saved)),
  );
}

/**
 * Returns the saved state for the file `config`, or undefined if there is none. The state is empty if another program
 * has changed the file since. `text` is the file's current content.
 */
export async function readBalancerState<O>(
  folder: StateFolder,
  config: string,
  declarations: OptionDeclarations,
  text: string | undefined,
): Promise<SavedState<O> | undefined> {
  const options = savedOptions(declarations);
  const inputs = v.optional(v.object({ options, template: v.string(), certificates: v.string() }));
  const pending = v.object({ inputs, mayStay: v.boolean(), before: v.string(), worker: v.optional(v.number()) });
  const schema = v.object({
    format: v.literal(2),
    config: v.literal(config),
    applied: inputs,
    digest: v.optional(v.string()),
    pending: v.optional(pending),
    retired: v.optional(options),
  });
  const savedState = (await readPluginState(folder, stateFileName, schema)) as SavedState<O> | undefined;
  return savedState && !savedState.pending && text && savedState.digest !== digestOf(text) ? {} : savedState;
}

export function saveBalancerState<O>(folder: StateFolder, config: string, savedState: SavedState<O>): Promise<void> {
  return savePluginState(folder, stateFileName, { format: 2, config, ...savedState });
}
