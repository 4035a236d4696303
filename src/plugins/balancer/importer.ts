/** Finds out what a load balancer has loaded if there is no note: after an upgrade, or without a data folder. */

import * as v from "valibot";
import type { OptionDeclarations } from "../../base/options.ts";
import { digestOf, type KnownMembers } from "../shared/known-members.ts";
import { type NoteFolder, readNote, saveNote } from "../shared/notes.ts";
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
  /** Has only the members that the agent knows. */
  liveModel(options: O): PoolsModel;
}

/** Replaces the notes of 0.4.0, if there are any, by today's. `text` is the content of the file. */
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
  if (!(unconfirmed ?? retired ?? pools)) return {};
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
 * Returns today's inputs, or these with the addresses of `text`, if that is their file. It returns undefined if they
 * may choose another service: the clients of an old address must not reach the service of a new one.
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
  const moved = { ...today, options: { ...today.options, ...(today.options.pools.length > 0 ? { pools } : pools[0]) } };
  return (await renders(source, moved, text)) ? moved : undefined;
}

/** Whether the inputs give that text, apart from servers and comments. The first line names the instance, and counts. */
async function renders<O>(source: Source<O>, inputs: Inputs<O>, text: string): Promise<boolean> {
  const withoutServers = (whole: string) => whole.replace(/\n[ \t]*(server [^{].*|#.*)?$/gm, "");
  return withoutServers(await source.render(inputs).catch(() => "\0")) === withoutServers(text);
}
