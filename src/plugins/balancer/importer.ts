/**
 * Finds out which inputs a load balancer has loaded if the note of note.ts is missing. That happens after an upgrade,
 * and without a data folder.
 *
 * A starting plugin without saved members keeps the servers in its file, if it uses the built-in template. A new
 * `service` or `tag` then waits for the join. So does a new `bind` that comes with one of those, or at the first start.
 */

import * as v from "valibot";
import type { OptionDeclarations } from "../../base/options/options.ts";
import { type NoteFolder, readNote, saveNote } from "../files/notes.ts";
import { digestOf, type KnownMembers } from "../members/known-members.ts";
import type { Inputs } from "./next-step.ts";
import { type Note, noteName, savedOptions, saveOwnNote } from "./note.ts";
import { type PoolsModel, type PoolsOptions, poolsOf } from "./pools.ts";
import { bindsByPool, mayHaveOtherChoice } from "./written-servers.ts";

export interface Source<O> {
  readonly config: string;
  readonly instance: string;
  readonly declarations: OptionDeclarations;
  readonly known: KnownMembers;
  render(inputs: Inputs<O>): Promise<string>;
  /** Returns the pools with only the members that the agent knows now, without the saved ones. */
  liveModel(options: O): PoolsModel;
}

/**
 * Converts the notes of serf-ts 0.4.0, if there are any, into one note of the current format. `text` is the content of
 * the load balancer's file, and `today` has the current inputs.
 */
export async function importNotes<O>(
  folder: NoteFolder,
  source: Source<O>,
  text: string,
  today: Inputs<O> | undefined,
): Promise<Note<O>> {
  const config = v.literal(source.config);
  const options = savedOptions(source.declarations);
  const worker = v.optional(v.number());
  const parsed = v.pipe(v.string(), v.parseJson(), options);
  const completed = v.pipe(
    v.record(v.string(), v.unknown()),
    v.transform((pools) => ({ ...today?.options, ...pools })),
    options,
  );
  const unconfirmed = await readNote(folder, "unconfirmed.json", v.object({ config, text: v.string(), worker }));
  const retired = await readNote(folder, "retired.json", v.object({ text: v.string(), options: parsed }));
  const pools = await readNote(folder, noteName, v.object({ config, options: completed }));
  const hasOldNotes = Boolean(unconfirmed ?? retired ?? pools);
  if (!hasOldNotes) return {};
  const loaded = unconfirmed?.text ?? text;
  const isCurrent = unconfirmed !== undefined || !source.known.isRewritten(source.config, text, retired?.text);
  const inputs = today && pools && isCurrent ? { ...today, options: pools.options as O } : undefined;
  const note = {
    applied: inputs && (await renders(source, inputs, loaded)) ? inputs : undefined,
    digest: digestOf(text),
    pending: unconfirmed && { mayStay: true, before: loaded, worker: unconfirmed.worker },
    retired: retired?.text === loaded ? (retired.options as O) : undefined,
  };
  await saveOwnNote(folder, source.config, note);
  for (const name of ["unconfirmed.json", "retired.json"]) await saveNote(folder, name, undefined);
  return note;
}

/**
 * Guesses the inputs from which `text`, the loaded file, was rendered. It tries the current inputs (`today`), and then
 * the same inputs with the listening addresses that `text` has.
 *
 * Returns undefined if neither renders `text`, or if the current pools may select other servers than those in `text`.
 * Otherwise the clients of an old address could reach the service of a new one.
 */
export async function guessInputs<O extends PoolsOptions>(
  source: Source<O>,
  text: string,
  today: Inputs<O>,
): Promise<Inputs<O> | undefined> {
  const content = await source.render(today).catch(() => undefined);
  if (content === text) return today;
  if (content === undefined || mayHaveOtherChoice(text, content, source.liveModel(today.options))) return undefined;
  if (await renders(source, today, text)) return today;
  const binds = bindsByPool(text);
  const pools = poolsOf(today.options, source.instance).map((pool) => ({ ...pool, bind: binds.get(pool.name) ?? [] }));
  // Without the list `pools`, the options themselves describe the only pool.
  const poolOptions = today.options.pools.length > 0 ? { pools } : pools[0];
  const moved = { ...today, options: { ...today.options, ...poolOptions } };
  return (await renders(source, moved, text)) ? moved : undefined;
}

/**
 * Whether the inputs render `text`, apart from servers and comments. The comment in the first line must match too,
 * because it names the plugin's instance.
 */
async function renders<O>(source: Source<O>, inputs: Inputs<O>, text: string): Promise<boolean> {
  const withoutServers = (whole: string) => whole.replace(/\n[ \t]*(server [^{].*|#.*)?$/gm, "");
  return withoutServers(await source.render(inputs).catch(() => "\0")) === withoutServers(text);
}
