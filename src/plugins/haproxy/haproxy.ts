/** Applies configurations to HAProxy: over its socket if only servers change, and otherwise by a reload. */

import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../base/errors.ts";
import { findBlocked, noteRefusal } from "../balancer/blocked-binds.ts";
import {
  type BalancerProcess,
  type BalancerProgram,
  type Content,
  type Departures,
  type FormerContent,
  NotApplied,
  withStaleServers,
} from "../balancer/program.ts";
import type { PluginContext } from "../plugin.ts";
import { describeFailure } from "../shared/file-commands.ts";
import { bindsOf, type ConfigText, readConfig, withServersOf } from "./config-text.ts";
import { askThroughMaster, explain, noReason } from "./master.ts";
import type { HaproxyOptions } from "./options.ts";
import { Roster, type RosterNotes } from "./roster.ts";
import { askSocket, readWorker } from "./runtime-socket.ts";

/** An HAProxy that the plugin or another program runs. */
export interface HaproxyProcess extends BalancerProcess {
  /** The socket for commands that change servers. Empty if there is none. */
  readonly socket: string;
  /** The socket of its master process. Empty if there is none. */
  readonly masterSocket: string;
  /** Starts HAProxy, or makes it read its files again. */
  load(): Promise<void>;
}

type Context = Pick<PluginContext<HaproxyOptions>, "options" | "processes" | "logger" | "dataDirectory">;

/** HAProxy for the common code of load balancers. */
export class Haproxy implements BalancerProgram {
  readonly title = "HAProxy";
  readonly process: HaproxyProcess;
  private readonly context: Context;
  readonly roster: Roster;
  /** The configuration of the running worker. */
  private loaded: ConfigText | undefined;
  private base = "";
  /** The process id of the worker at the last look for an old state. */
  private worker: number | undefined;
  /** The base as it was when this worker was first seen. */
  private loadedBase: { readonly worker: number | undefined; readonly text: string } | undefined;
  /** HAProxy may have loaded something else than `loaded`, so the next change needs a reload. */
  private isUncertain = false;
  /**
   * Without a socket, each change of servers is a reload. Once one was refused, they go through the master process. So
   * they do if the failed worker has replaced the socket's file.
   */
  private usesMaster = false;

  constructor(process: HaproxyProcess, context: Context, notes?: RosterNotes) {
    this.process = process;
    this.context = context;
    this.roster = new Roster({
      ask: (command) =>
        this.usesMaster ? askThroughMaster(process.masterSocket, command) : askSocket(process.socket, command),
      nowMs: () => performance.now(),
      drainMs: context.options.drainMs,
      notes,
    });
  }

  get leavingCount(): number {
    return this.roster.leavingCount;
  }

  private get hasSocket(): boolean {
    return this.loaded !== undefined && this.process.runs && (this.process.socket !== "" || this.usesMaster);
  }

  /** Runs `haproxy -c`. Returns HAProxy's error message, or undefined. */
  async check(path: string): Promise<string | undefined> {
    const { program, baseConfig, config } = this.context.options;
    const files = [...baseConfig, path].flatMap((file) => ["-f", file]);
    const result = await this.context.processes.run([program, "-c", ...files]);
    const failure = describeFailure(result);
    // The operator does not know the temporary file.
    return failure && (explain(result.stderr.split("\n")) || failure).replaceAll(path, config || "haproxy.cfg");
  }

  async apply({ text, withFormerPools = "" }: Content, isNew: boolean, former?: FormerContent): Promise<void> {
    const haproxy = this.process;
    const base = await this.readBase();
    const wanted = readConfig(text, base);
    const running = isNew ? former?.text : text;
    if (!haproxy.runs) this.loaded = undefined;
    else if (running !== undefined && !haproxy.isChild && this.loaded === undefined) {
      this.loaded = readConfig(running, base);
      this.isUncertain = former?.isCertain === false;
    }
    await this.noteWorker();
    const why = this.isUncertain ? "the last change was not confirmed" : await this.change(wanted);
    if (why === undefined) return;
    try {
      await this.reload(wanted, why);
    } catch (error) {
      // Without a refusal, the new content stays in the file. So any new worker has loaded it.
      const isOld = error instanceof NotApplied || former?.worker === (await this.findWorker());
      throw await this.followServers(wanted, isOld ? readConfig(withFormerPools, base) : wanted, error);
    }
  }

  async applyUnsaved(text: string): Promise<void> {
    const base = await this.readBase();
    const { config } = this.context.options;
    const saved = this.process.isChild ? undefined : await readFile(config, "utf8").catch(() => undefined);
    if (saved !== undefined) this.loaded ??= readConfig(saved, base);
    await this.change(readConfig(text, base));
  }

  async findWorker(): Promise<number | undefined> {
    const { masterSocket, socket } = this.process;
    return (await workerAt(askSocket, socket)) ?? workerAt(askThroughMaster, masterSocket);
  }

  async hasLoadedOldState(): Promise<boolean> {
    if (!this.hasSocket || !/^\s*load-server-state-from-file\s+(global|local)/m.test(this.base + this.loaded!.rest))
      return false;
    const before = this.worker;
    this.worker = (await this.findWorker()) ?? before;
    if (this.worker === before) return false;
    this.roster.meetAnew();
    return true;
  }

  async drain(servers: readonly string[]): Promise<void> {
    if (this.hasSocket) await this.roster.drain(servers, this.loaded!);
  }

  async sweep(departures: Departures): Promise<void> {
    if (!this.hasSocket) return this.roster.forget();
    const outcome = await this.roster.sweep(departures);
    if (outcome.kind === "done") return;
    await this.reload(this.loaded!, outcome.why);
  }

  private async reload(wanted: ConfigText, why: string): Promise<void> {
    const { context, loaded } = this;
    const binds = loaded && {
      // With these settings, HAProxy opens addresses that the agent cannot.
      wanted: bindsOf(`${this.base}\n${wanted.rest}`).filter(
        (one) => !/\s(transparent|namespace)\b/.test(one.settings),
      ),
      open: bindsOf(`${this.loadedBase?.text}\n${loaded.rest}`),
      worker: await this.findWorker(),
    };
    const known = binds && (await findBlocked(context, binds));
    if (known !== undefined) throw new NotApplied(`HAProxy goes on with its old configuration: ${known}`);
    if (why !== "") this.context.logger.info(`reloading HAProxy: ${why}`);
    const load = async (): Promise<void> => {
      await this.process.load().catch(async (error: unknown) => {
        if (!(error instanceof NotApplied) || binds === undefined) throw error;
        const reason = await noteRefusal(context, binds);
        throw reason === undefined ? error : new NotApplied(error.message.replace(noReason, reason));
      });
      this.loaded = wanted;
      this.isUncertain = false;
      this.usesMaster &&= this.process.socket === "";
      await this.noteWorker();
    };
    await this.roster.reload(loaded, wanted, load);
  }

  /** Servers leave over the socket even while reloads fail, so they must return too. Returns the error to report. */
  private async followServers(wanted: ConfigText, chosen: ConfigText, error: unknown): Promise<unknown> {
    if (this.loaded === undefined) return error;
    const isRefusal = error instanceof NotApplied;
    if (isRefusal) this.isUncertain = false;
    if (isRefusal) this.usesMaster = await this.needsMaster();
    const text = withServersOf(chosen, this.loaded);
    const isFollowed = (await this.change(readConfig(text, this.base))) === undefined;
    if (!isRefusal) return error;
    if (isFollowed) return new NotApplied(error.message, text);
    // A file that differs only in its servers would count as loaded.
    const forFile = wanted.rest === this.loaded.rest ? undefined : text;
    return new NotApplied(withStaleServers(error.message), forFile);
  }

  private async needsMaster(): Promise<boolean> {
    const { masterSocket, socket } = this.process;
    if (masterSocket === "" || (await workerAt(askSocket, socket)) !== undefined) return false;
    // With a lower level, HAProxy would ignore the commands.
    return (await askThroughMaster(masterSocket, "show cli level").catch(() => "")) === "admin";
  }

  private async noteWorker(): Promise<void> {
    const worker = await this.findWorker();
    if (this.loadedBase === undefined || (worker !== undefined && worker !== this.loadedBase.worker))
      this.loadedBase = { worker, text: this.base };
  }

  /**
   * Applies the change over the socket if possible. Otherwise returns the reason for a reload, or "" before the first
   * load.
   */
  private async change(wanted: ConfigText): Promise<string | undefined> {
    const { loaded } = this;
    if (loaded === undefined) return "";
    if (loaded.rest !== wanted.rest) return "more than servers has changed";
    if (!this.hasSocket) return isSame(loaded, wanted) ? undefined : "servers have changed, and there is no socket";
    try {
      const outcome = await this.roster.bring(wanted, loaded);
      if (outcome.kind === "reload") return outcome.why;
    } catch (error) {
      return messageOf(error);
    }
    this.loaded = wanted;
    return undefined;
  }

  /** Returns the text of the files in `baseConfig`. In a folder, HAProxy reads the .cfg files in alphabetical order. */
  private async readBase(): Promise<string> {
    const texts = this.context.options.baseConfig.map(async (path) => {
      const isFolder = (await stat(path)).isDirectory();
      const names = isFolder ? (await readdir(path)).filter((name) => /^[^.].*\.cfg$/.test(name)).sort() : [""];
      return (await Promise.all(names.map((name) => readFile(join(path, name), "utf8")))).join("\n");
    });
    this.base = (await Promise.all(texts)).join("\n");
    return this.base;
  }
}

/** Returns the worker's process id, or undefined if there is no socket or no answer. */
async function workerAt(ask: typeof askThroughMaster, socket: string): Promise<number | undefined> {
  return socket === "" ? undefined : readWorker(await ask(socket, "show info").catch(() => ""));
}

function isSame(a: ConfigText, b: ConfigText): boolean {
  return JSON.stringify([...a.servers]) === JSON.stringify([...b.servers]);
}
