/** The configuration file of a load balancer. It must not keep a content with which the program could not start. */

import { readFile } from "node:fs/promises";
import * as v from "valibot";
import type { PluginContext } from "../plugin.ts";
import { type CheckedFile, type FileOutcome, writeFileChecked } from "../shared/checked-file.ts";
import { readNote, saveNote } from "../shared/notes.ts";
import { type BalancerProgram, type Content, type FormerContent, NotApplied, withStaleServers } from "./program.ts";

export interface BalancerFileOptions {
  readonly program: BalancerProgram;
  /** The path of the configuration file. */
  readonly config: string;
  /** Its permissions. If undefined, they stay unchanged, and a new file has 0644. */
  readonly mode?: number | undefined;
}

type Context = Pick<PluginContext, "dataDirectory" | "logger">;

/** Remembers which content is the plugin's own. */
interface Authorship {
  wrote(content: string): void;
  /** Never rejects. */
  save(): Promise<void>;
}

/** Has the former content from before a write until the program confirms the new one. The agent can end meanwhile. */
const noteName = "unconfirmed.json";
const noteSchema = v.object({ config: v.string(), text: v.string(), worker: v.optional(v.number()) });

/** Make only one call at a time. */
export class BalancerFile {
  /** Whether a content has passed the check. */
  isAccepted = false;
  private readonly options: BalancerFileOptions;
  private readonly context: Context;
  private readonly authorship: Authorship;
  /** Whether the file was written but the program has not loaded it yet. */
  private isPending = false;
  /** The content before the pending one. */
  private former: FormerContent | undefined;

  constructor(options: BalancerFileOptions, context: Context, authorship: Authorship) {
    this.options = options;
    this.context = context;
    this.authorship = authorship;
  }

  /** The content before one that the program has not loaded yet. */
  get formerText(): string | undefined {
    return this.former?.text;
  }

  /** Takes over a change that the former process has not finished. */
  async resume(): Promise<void> {
    const note = await readNote(this.context, noteName, noteSchema);
    if (note?.config !== this.options.config) return;
    this.isPending = true;
    this.former = { text: note.text, isCertain: false, worker: note.worker };
  }

  async read(): Promise<string | undefined> {
    try {
      return await readFile(this.options.config, "utf8");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Returns the program's message if it refuses the content. Rejects with errors of the system. Call `load` next. */
  async write(content: string): Promise<string | undefined> {
    const { config, program } = this.options;
    const text = this.isPending ? undefined : await this.read();
    let worker: number | undefined;
    const outcome = await this.writeChecked(content, async () => {
      worker = await program.findWorker?.();
      if (text !== undefined) await saveNote(this.context, noteName, { config, text, worker });
      return undefined;
    });
    if (outcome.kind === "refused") return outcome.problem;
    this.isAccepted = true;
    if (outcome.kind === "written") {
      this.context.logger.info(`wrote ${config}`);
      this.isPending = true;
      if (text !== undefined) this.former = { text, isCertain: true, worker };
    }
    this.authorship.wrote(content);
    return undefined;
  }

  /** Makes the program use the file, which has this content. Calls `applied` as soon as it does. */
  async load(content: Content, applied?: () => void): Promise<void> {
    try {
      await this.options.program.apply(content, this.isPending, this.former);
    } catch (error) {
      if (!(error instanceof NotApplied)) throw error;
      const restored = await this.restore(error.running);
      const isStale =
        content.withFormerPools === undefined || (restored !== undefined && restored !== (error.running ?? restored));
      throw isStale ? new NotApplied(withStaleServers(error.message)) : error;
    }
    applied?.();
    await this.settle();
  }

  /** Runs the program with the file as it is. Returns false if there is none, or the program refuses it. */
  async loadUnchanged(): Promise<boolean> {
    const { config, program } = this.options;
    const text = await this.read();
    if (text === undefined || (await program.check(config)) !== undefined) return false;
    this.isAccepted = true;
    await this.load({ text, withFormerPools: text });
    return true;
  }

  /** Replaces a pending content by `running`, or else by the former one. Returns that content, if there is one. */
  async restore(running?: string): Promise<string | undefined> {
    if (this.former === undefined) return undefined;
    const { text } = this.former;
    const isTaken = running !== undefined && running !== text && (await this.tryContent(running));
    if (!isTaken) await writeFileChecked({ ...this.place, content: text });
    const content = isTaken ? running : text;
    this.authorship.wrote(content);
    await this.settle();
    return content;
  }

  private async tryContent(content: string): Promise<boolean> {
    if ((await this.writeChecked(content)).kind === "refused") return false;
    try {
      await this.options.program.applyRestored?.();
      return true;
    } catch {
      // The caller reports why the wanted content was refused.
      return false;
    }
  }

  private async settle(): Promise<void> {
    if (this.isPending) {
      // In this order: a process that finds neither digest nor note takes the file for that of another program.
      await this.authorship.save();
      await saveNote(this.context, noteName, undefined);
    }
    this.isPending = false;
    this.former = undefined;
  }

  private get place(): Pick<CheckedFile, "path" | "mode"> {
    const { config: path, mode } = this.options;
    return mode === undefined ? { path } : { path, mode };
  }

  private writeChecked(content: string, confirm = async (): Promise<undefined> => undefined): Promise<FileOutcome> {
    return writeFileChecked({ ...this.place, content, check: (file) => this.options.program.check(file), confirm });
  }
}
