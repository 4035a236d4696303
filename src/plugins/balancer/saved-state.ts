/** The one state file about what a load balancer has loaded. It describes the program, and so outlasts the instance. */

import * as v from "valibot";
import { type OptionDeclarations, resolveOptions } from "../../base/options/options.ts";
import { readPluginState, type StateFolder, savePluginState } from "../files/plugin-state.ts";
import { digestOf } from "../members/known-members.ts";
import type { State } from "./reconciler.ts";

/**
 * After a downgrade, 0.4.0 replaces a state file of this name, so that it cannot be out of date at the next upgrade.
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

/** Returns undefined if there is none for this file. It is empty if another program has written `text` since. */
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
