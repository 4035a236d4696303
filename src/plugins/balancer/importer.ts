/**
 * Finds out which inputs (options and template) a load balancer has loaded, if the state file of saved-state.ts is
 * missing. That file is missing after an upgrade from serf-ts 0.4.0 or older, and if the plugin has no data folder.
 *
 * The plugin needs those inputs if it starts without saved members. Until the agent has joined, it then keeps the
 * servers that its file lists (only with the built-in template). These servers were selected by the old options. So a
 * changed `service` or `tag` takes effect only after the join. A changed `bind` also waits for the join if `service` or
 * `tag` has changed too, or at the plugin's first start.
 */

import * as v from "valibot";
import type { OptionDeclarations } from "../../base/options/options.ts";
import { ifMatching, readPluginState, type StateFolder, savePluginState } from "../files/plugin-state.ts";
import type { KnownMembers } from "../members/known-members.ts";
import { digestOf } from "../members/members-file.ts";
import type { Inputs } from "./next-step.ts";
import { type PoolsModel, type PoolsOptions, poolsOf } from "./pool-model.ts";
import { type SavedState, saveBalancerState, savedOptionsSchema, stateFileName } from "./saved-state.ts";
import { bindsByPool, maySelectOtherServers } from "./written-servers.ts";

export interface ImportSource<O> {
  readonly config: string;
  readonly instance: string;
  readonly declarations: OptionDeclarations;
  readonly knownMembers: KnownMembers;
  render(inputs: Inputs<O>): Promise<string>;
  /** Returns the pools built from the agent's current member list, without the members saved on disk. */
  liveModel(options: O): PoolsModel;
}

/**
 * Converts the state files of serf-ts 0.4.0, if there are any, into one state file of the current format. `text` is the
 * content of the load balancer's file. `currentInputs` is undefined if the template cannot be read.
 */
export async function importLegacyState<O>(
  folder: StateFolder,
  source: ImportSource<O>,
  text: string,
  currentInputs: Inputs<O> | undefined,
): Promise<SavedState<O>> {
  const config = v.literal(source.config);
  const options = savedOptionsSchema(source.declarations);
  const worker = v.optional(v.number());
  const parsed = v.pipe(v.string(), v.parseJson(), options);
  const completed = v.pipe(
    v.record(v.string(), v.unknown()),
    v.transform((pools) => ({ ...currentInputs?.options, ...pools })),
    options,
  );
  const read = <T>(name: string, schema: v.GenericSchema<unknown, T>) =>
    readPluginState(folder, name, ifMatching(schema));
  const unconfirmed = await read("unconfirmed.json", v.object({ config, text: v.string(), worker }));
  const retired = await read("retired.json", v.object({ text: v.string(), options: parsed }));
  const pools = await read(stateFileName, v.object({ config, options: completed }));
  const hasOldState = Boolean(unconfirmed ?? retired ?? pools);
  if (!hasOldState) return {};
  const loaded = unconfirmed?.text ?? text;
  const isCurrent = unconfirmed !== undefined || !source.knownMembers.isRewritten(source.config, text, retired?.text);
  const inputs = currentInputs && pools && isCurrent ? { ...currentInputs, options: pools.options as O } : undefined;
  const savedState = {
    applied: inputs && (await rendersSameText(source, inputs, loaded)) ? inputs : undefined,
    digest: digestOf(text),
    pending: unconfirmed && { mayStay: true, loadedText: loaded, worker: unconfirmed.worker },
    retired: retired?.text === loaded ? (retired.options as O) : undefined,
  };
  await saveBalancerState(folder, source.config, savedState);
  for (const name of ["unconfirmed.json", "retired.json"]) await savePluginState(folder, name, undefined);
  return savedState;
}

/**
 * Guesses the inputs from which `text`, the loaded file, was rendered. It first tries `currentInputs`, and then the
 * same inputs with the listening addresses of `text`.
 *
 * Returns undefined if neither guess renders `text`. Also returns undefined if the current pools may select other
 * servers than those in `text`. Suppose the operator has changed both `bind` and `service`: the second guess would then
 * send the clients of the old address to the new service.
 */
export async function guessInputs<O extends PoolsOptions>(
  source: ImportSource<O>,
  text: string,
  currentInputs: Inputs<O>,
): Promise<Inputs<O> | undefined> {
  const content = await source.render(currentInputs).catch(() => undefined);
  if (content === text) return currentInputs;
  if (content === undefined || maySelectOtherServers(text, content, source.liveModel(currentInputs.options)))
    return undefined;
  if (await rendersSameText(source, currentInputs, text)) return currentInputs;
  const binds = bindsByPool(text);
  const pools = poolsOf(currentInputs.options, source.instance).map((pool) => ({
    ...pool,
    bind: binds.get(pool.name) ?? [],
  }));
  // Without the list `pools`, the options themselves describe the only pool.
  const poolOptions = currentInputs.options.pools.length > 0 ? { pools } : pools[0];
  const moved = { ...currentInputs, options: { ...currentInputs.options, ...poolOptions } };
  return (await rendersSameText(source, moved, text)) ? moved : undefined;
}

/**
 * Whether the inputs render `text`, apart from servers and comments. The comment in the first line must match too,
 * because it names the plugin's instance.
 */
async function rendersSameText<O>(source: ImportSource<O>, inputs: Inputs<O>, text: string): Promise<boolean> {
  const withoutServers = (whole: string) => whole.replace(/\n[ \t]*(server [^{].*|#.*)?$/gm, "");
  return withoutServers(await source.render(inputs).catch(() => "\0")) === withoutServers(text);
}
