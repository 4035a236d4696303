/**
 * The state file that records what a load balancer has loaded. The file describes the balancer and not the plugin, so
 * it stays when the plugin instance is removed.
 */

import * as v from "valibot";
import { type OptionDeclarations, resolveOptions } from "../../base/options/options.ts";
import { ifMatching, readPluginState, type StateFolder, savePluginState } from "../files/plugin-state.ts";
import { digestOf } from "../members/members-file.ts";
import type { ReconcilerState } from "./reconciler.ts";

export const stateFileName = "pools.json";

export interface SavedState<O> extends ReconcilerState<O> {
  /** The options that the plugin instance had when it was disabled or removed. Cleared when it starts again. */
  readonly retired?: O | undefined;
}

/** Returns a schema for saved options, which fills in the default of each missing option. */
export function savedOptionsSchema(declarations: OptionDeclarations) {
  return v.pipe(
    v.record(v.string(), v.unknown()),
    v.transform((saved) => resolveOptions(declarations, saved)),
  );
}

/**
 * Returns the saved state for the file `config`, or undefined if there is none. The state is empty if another program
 * has changed `config` after the state was saved. `text` is the current content of `config`.
 */
export async function readBalancerState<O>(
  folder: StateFolder,
  config: string,
  declarations: OptionDeclarations,
  text: string | undefined,
): Promise<SavedState<O> | undefined> {
  const options = savedOptionsSchema(declarations);
  const inputs = v.optional(v.object({ options, template: v.string(), certificates: v.string() }));
  const pending = v.pipe(
    v.object({ inputs, mayStay: v.boolean(), before: v.string(), worker: v.optional(v.number()) }),
    v.transform(({ before, ...rest }) => ({ ...rest, loadedText: before })),
  );
  const schema = v.object({
    format: v.literal(2),
    config: v.literal(config),
    applied: inputs,
    digest: v.optional(v.string()),
    pending: v.optional(pending),
    retired: v.optional(options),
  });
  const savedState = (await readPluginState(folder, stateFileName, ifMatching(schema))) as SavedState<O> | undefined;
  return savedState && !savedState.pending && text && savedState.digest !== digestOf(text) ? {} : savedState;
}

export async function saveBalancerState<O>(
  folder: StateFolder,
  config: string,
  savedState: SavedState<O>,
): Promise<void> {
  const pending = savedState.pending && toStoredChange(savedState.pending);
  await savePluginState(folder, stateFileName, { format: 2, config, ...savedState, pending });
}

/** In the file, `loadedText` has the key `before`. */
function toStoredChange({ loadedText, ...rest }: { readonly loadedText: string }): object {
  return { ...rest, before: loadedText };
}
