/**
 * Keeps the configuration of a load balancer equal to the members. It renders, checks and replaces the file, and makes
 * the program load it. Failures are reported, and the next attempt comes later.
 */

import { Backoff } from "../../base/backoff.ts";
import { messageOf } from "../../base/errors.ts";
import type { OptionDeclarations } from "../../base/options.ts";
import { plural } from "../../base/plural.ts";
import type { PluginContext, PluginEnding, PluginMember, RunningPlugin } from "../plugin.ts";
import type { Pace } from "../shared/file-keeper.ts";
import type { KnownMembers } from "../shared/known-members.ts";
import { SilentMembers } from "../shared/silent-members.ts";
import type { TemplateApi } from "../template/api.ts";
import { BalancerFile, type BalancerFileOptions } from "./balancer-file.ts";
import { forgetRefusal } from "./blocked-binds.ts";
import { LoadedPools } from "./loaded-pools.ts";
import { type FurtherServers, type PoolsModel, serverName } from "./pools.ts";
import { type Departures, NotApplied } from "./program.ts";
import { readRetired, saveRetired } from "./retired-file.ts";
import {
  mayHaveOtherChoice,
  mayServeOtherClients,
  readWrittenServers,
  type WrittenServers,
} from "./written-servers.ts";

/** How often to check whether the leaving servers still have connections. */
const watchMs = 2_000;
const sweepMs = 250;
/** The delay after a failure. It doubles with each one, and returns to the minimum after a minute without any. */
const retryMsMin = 500;
const retryMsMax = 30_000;
const healthyMs = 60_000;
/** How long to wait for unfinished work when the plugin stops. A plugin has ten seconds in total. */
const settleMsMax = 2_000;
const connectMsMax = 2_000;
/** `SilentMembers` judges the former pools beside the new ones. No pool's name has a colon. */
const formerMark = "former:";

/** The differences between the plugins for load balancers. */
export interface BalancerOptions extends BalancerFileOptions {
  /** The built-in template. */
  readonly template: string;
  /** The options that describe pools. */
  readonly poolsOptions: OptionDeclarations;
  /** `former` replaces the values of `poolsOptions`, here and in `variables`. */
  model(members: readonly PluginMember[], further?: FurtherServers, former?: object): PoolsModel;
  /**
   * Returns the variables of the template besides the pools. With `isShown`, the output is for operators, and must not
   * contain secrets.
   */
  variables(isShown: boolean, former?: object): Readonly<Record<string, unknown>>;
  /** Removes the files that only this run needed. */
  remove(): Promise<void>;
}

type Context = PluginContext<Pace & { readonly template: string; readonly keepSilent: boolean }>;

/** Updates the load balancer of one plugin when members change. */
export class Balancer {
  private readonly options: BalancerOptions;
  private readonly context: Context;
  private readonly askUpdate: () => void;
  /** Settles when the last change of the program is complete. Changes run one after another. */
  private turn: Promise<unknown> = Promise.resolve();
  /** The servers that the program was last given, as `pool/name`. */
  private servers: ReadonlySet<string> = new Set();
  private status = "";
  /** `status` without its note. */
  private counts = "";
  private readonly file: BalancerFile;
  private readonly loaded: LoadedPools;
  private readonly known: KnownMembers;
  private readonly silent: SilentMembers;
  /** The servers of the existing file, while the saved members cannot replace them. */
  private written: WrittenServers | undefined;
  private isFileKept = false;
  /** At the start, the file was that of a removed instance with other options. A child would open its ports again. */
  private isFileRetired = false;
  private readonly backoff = new Backoff(retryMsMin, retryMsMax);
  private failedAtMs = -healthyMs;
  private showsFailure = false;
  private retryIsSet = false;
  private sweepIsSet = false;

  constructor(options: BalancerOptions, context: Context, known: KnownMembers) {
    this.options = options;
    this.context = context;
    const { quietMs, waitMaxMs } = context.options;
    this.askUpdate = context.scheduler.debounce(() => this.update(), { quietMs, waitMaxMs });
    this.known = known;
    this.file = new BalancerFile(options, context, {
      wrote: (content) => {
        if (this.written === undefined) known.wrote(options.config, content);
      },
      save: () => known.save(),
    });
    this.loaded = new LoadedPools(context, options.config, options.poolsOptions, context.options);
    this.silent = new SilentMembers(context, known, (member) => {
      const { former } = this.loaded;
      const seatsOf = ({ pools }: PoolsModel, mark = "") =>
        pools.flatMap(({ name, servers }) => servers.map(({ port }) => [mark + name, port] as const));
      const seats = seatsOf(options.model([member]));
      return former ? [...seats, ...seatsOf(options.model([member], {}, former), formerMark)] : seats;
    });
  }

  /**
   * Writes the first configuration, and then updates it when members change. Rejects if the program refuses the options
   * or does not start.
   */
  async start(): Promise<Required<Pick<RunningPlugin, "actions" | "stop">>> {
    await this.resume();
    await this.silent.settle();
    await this.inTurn(() => this.updateNow(true));
    const { signal } = this.context;
    if (!signal.aborted) await saveRetired(this.context, undefined);
    signal.throwIfAborted();
    const follow = (): void => {
      void this.inTurn(() => this.changeAtOnce());
      this.askUpdate();
    };
    this.known.onChange(follow);
    this.silent.onChange(follow);
    const { program } = this.options;
    if (program.hasLoadedOldState !== undefined)
      this.context.scheduler.every(watchMs, () =>
        this.inTurn(async () => {
          if (await program.hasLoadedOldState?.()) await this.updateNow(false);
        }),
      );
    return {
      actions: { render: () => this.render(this.model(), true), template: () => this.options.template },
      stop: (ending) => this.stop(ending),
    };
  }

  /** Reads the notes of the former process. */
  private async resume(): Promise<void> {
    const { context, file, known, options } = this;
    await file.resume();
    const text = file.formerText === undefined ? await file.read().catch(() => undefined) : undefined;
    const retired = await readRetired(context);
    await this.loaded.resume(text !== undefined && known.isRewritten(options.config, text, retired?.text));
    const isOther = retired !== undefined && retired.options !== JSON.stringify(context.options);
    this.isFileRetired = isOther && retired.text === (file.formerText ?? text);
  }

  /** Waits for unfinished work before it stops the program. Otherwise that work would start the program again. */
  private async stop(ending: PluginEnding): Promise<void> {
    await Promise.race([this.turn, new Promise((resolve) => setTimeout(resolve, settleMsMax).unref())]);
    await this.options.program.process.stop();
    await this.options.remove();
    if (ending === "removed") {
      await forgetRefusal(this.context);
      const text = await this.file.read().catch(() => undefined);
      const options = JSON.stringify(this.context.options);
      if (text !== undefined) await saveRetired(this.context, { text, options });
    }
    await this.known.stop(ending);
  }

  /** Reports the problem and plans the next attempt. */
  fail(problem: string): void {
    this.context.setProblem(problem);
    this.showsFailure = true;
    if (this.retryIsSet) return;
    this.retryIsSet = true;
    const nowMs = performance.now();
    if (nowMs - this.failedAtMs > healthyMs) this.backoff.reset();
    this.failedAtMs = nowMs;
    this.context.scheduler.after(this.backoff.nextMs(), async () => {
      this.retryIsSet = false;
      await this.update();
    });
  }

  /** Stops new connections to members that leave, without waiting until the member list is quiet. */
  private async changeAtOnce(): Promise<void> {
    const { program } = this.options;
    const { servers } = this.model(this.loaded.former);
    const gone = [...this.servers].filter((server) => !servers.has(server));
    if (gone.length === 0) return;
    // The servers that replace them must come at the same time.
    const hasNew = [...servers].some((server) => !this.servers.has(server));
    if (program.drain === undefined || hasNew) return this.updateNow(false);
    // If this fails, the following update reports the reason.
    await program.drain(gone).catch(() => undefined);
    this.servers = servers;
    this.sweepLater();
  }

  private update(): Promise<void> {
    return this.inTurn(() => this.updateNow(false));
  }

  private async updateNow(isFirst: boolean): Promise<void> {
    const { program } = this.options;
    try {
      if (await this.keepsOldFile()) return;
      const now = this.model();
      await this.replace(now);
      this.showSuccess(now);
    } catch (error) {
      // The note can be about a wait that has ended.
      if (!this.known.isWaiting) this.status = this.counts;
      // A service that is not running yet reads the file when it starts.
      const needsFile = isFirst && (program.process.isChild || !this.file.isAccepted);
      if (needsFile && !(await this.goesOnWithoutFile(error))) throw error;
      // So `serf plugin configure` returns to the former options.
      if (isFirst && error instanceof NotApplied && this.context.pools!.cause === "change") throw error;
      // The first error says more.
      if (!isFirst && !program.process.runs) await this.runFormerFile().catch(() => false);
      this.fail(messageOf(error));
    } finally {
      this.showStatus();
      this.sweepLater();
      await this.known.save();
    }
  }

  /** With `former`, these options choose the servers. */
  private model(former?: object): PoolsModel {
    const { options, known, written } = this;
    if (written && known.isWaiting) return options.model(this.context.members.list(), { former: written }, former);
    const kept = (pool: string) => this.silent.pools.get(former ? formerMark + pool : pool);
    return options.model(known.list(), { kept }, former);
  }

  private render({ pools }: PoolsModel, isShown = false, former?: object): Promise<string> {
    const { instance, options } = this.context;
    const source =
      options.template === ""
        ? { text: this.options.template }
        : { source: options.template, members: this.known.list() };
    const data = { instance, pools, options: { ...options, ...former }, ...this.options.variables(isShown, former) };
    return this.context.use<TemplateApi>("template").render({ ...source, data });
  }

  private async replace(model: PoolsModel): Promise<void> {
    const { program } = this.options;
    const content = await this.render(model);
    const problem = await this.file.write(content).catch(async (error: unknown) => {
      // A full disk must not freeze the pools.
      await program.applyUnsaved?.(content);
      this.servers = model.servers;
      throw error;
    });
    if (problem !== undefined) throw new Error(`${program.title} refuses the new configuration: ${problem}`);
    const { former } = this.loaded;
    this.servers = (former ? this.model(former) : model).servers;
    await this.file.load({ text: content, withFormerPools: await this.renderFormerPools(model, content) }, () => {
      // The failure is over. Saving the notes can take long.
      if (this.showsFailure) this.showSuccess(model);
    });
    this.servers = model.servers;
    await this.loaded.confirm();
    if (former) void this.silent.settle();
  }

  /** `content` is made from `model`. Returns undefined if the former pools are unknown. */
  private async renderFormerPools(model: PoolsModel, content: string): Promise<string | undefined> {
    const { former, isKnown } = this.loaded;
    // A template that fails for the former pools must not prevent the change.
    if (former) return this.render(this.model(former), false, former).catch(() => undefined);
    if (isKnown) return content;
    // Servers that come from the file itself would prove nothing.
    const live = this.written ? this.options.model(this.context.members.list()) : model;
    if (mayHaveOtherChoice(this.file.formerText ?? content, content, live)) return undefined;
    await this.loaded.confirm();
    return content;
  }

  /**
   * Looks for servers that only the existing file knows. It reads them from a file of the built-in template. Any other
   * file stays as a whole: then it runs the program with that file, and returns true.
   */
  private async keepsOldFile(): Promise<boolean> {
    const { config } = this.options;
    const text = this.known.isWaiting ? await this.file.read() : undefined;
    const isUnknown = text !== undefined && this.known.mayHaveOtherServers(config, text);
    const mayFit = isUnknown && this.context.options.template === "" && !this.mayBeForOthers(text);
    const written = mayFit ? readWrittenServers(text) : undefined;
    this.written = written?.size ? written : undefined;
    const isReadable = written !== undefined && !this.mayBeRenamed(written);
    if (!isUnknown || isReadable || text === (await this.render(this.model()))) return false;
    if (!(await this.runOldFile())) return false;
    if (!this.isFileKept) this.context.logger.info(this.known.whyFileStays(config));
    this.isFileKept = true;
    return true;
  }

  private mayBeForOthers(text: string): boolean {
    const { former, isKnown } = this.loaded;
    const { model } = this.options;
    return mayServeOtherClients(text, model([]), isKnown ? model([], {}, former) : undefined);
  }

  /** A new pool in the place of a former one may be the same. The file does not show that, and it would be empty. */
  private mayBeRenamed(written: WrittenServers): boolean {
    const { pools } = this.model();
    const isGone = (name: string) => pools.every((pool) => pool.name !== name);
    return [...written.keys()].some(isGone) && pools.some(({ servers }) => servers.length === 0);
  }

  /**
   * A full disk must not keep the plugin down. After a start of the agent, nor must a mistake in the template, or new
   * options with which a child does not start. After a command the start fails, so that the operator learns of it.
   */
  private async goesOnWithoutFile(error: unknown): Promise<boolean> {
    const { file, known } = this;
    if (this.isFileRetired && this.options.program.process.isChild) return false;
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOSPC" || code === "EDQUOT") return !this.options.program.process.isChild || this.runOldFile();
    if (this.context.pools!.cause !== "restart") return false;
    if (!file.isAccepted && known.isWaiting) return this.runOldFile();
    const hasOtherContent = !file.isAccepted || file.formerText !== undefined;
    return hasOtherContent && this.runFormerFile();
  }

  /** Runs the program if the new content cannot be made or loaded. */
  private async runFormerFile(): Promise<boolean> {
    await this.file.restore();
    return this.file.loadUnchanged();
  }

  private async runOldFile(): Promise<boolean> {
    if (!(await this.file.loadUnchanged())) return false;
    this.status = `as before: ${this.known.reasonToWait}`;
    return true;
  }

  private sweepLater(): void {
    const { program } = this.options;
    if (!program.leavingCount || this.sweepIsSet) return;
    this.sweepIsSet = true;
    this.context.scheduler.after(sweepMs, () =>
      this.inTurn(async () => {
        this.sweepIsSet = false;
        await program.sweep?.(this.departures()).catch((error: unknown) => this.fail(messageOf(error)));
        this.showStatus();
        this.sweepLater();
      }),
    );
  }

  private departures(): Departures {
    const members = new Map(this.known.list().map((member) => [serverName(member.name), member]));
    const connect = (address: string, port: number) => this.context.pools!.connect(address, port, connectMsMax);
    return {
      statusOf: (server) => {
        const status = members.get(server)?.status ?? "failed";
        return status === "leaving" ? "left" : status;
      },
      answers: async (address, port) => (await connect(address, port)) !== "silent",
      mayBeBack: async (server) =>
        (await connect(members.get(server)!.address, members.get(server)!.port)) !== "refused",
    };
  }

  private showSuccess({ servers, pools, problems }: PoolsModel): void {
    const note = this.written
      ? `with the servers from before the start: ${this.known.reasonToWait}`
      : this.silent.note || this.known.note;
    this.counts = `${plural(servers.size, "server")} in ${plural(pools.length, "pool")}`;
    this.status = `${this.counts}${note && `, ${note}`}`;
    this.showsFailure = false;
    this.context.setProblem(problems.join("; ") || undefined);
    this.showStatus();
  }

  private showStatus(): void {
    const { title, leavingCount, process } = this.options.program;
    const leaving = leavingCount ? `${leavingCount} on their way out` : "";
    const parts = process.runs ? [this.status, leaving, process.note] : [`${title} does not run`];
    this.context.setStatus(parts.filter((part) => part !== "").join(", "));
  }

  /** Runs `work` after earlier work, unless the plugin has to stop. */
  private inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.turn.then(() => (this.context.signal.aborted ? undefined : work()));
    this.turn = done.catch(() => undefined);
    return done;
  }
}
