/** Applies configurations to HAProxy: over its socket if only servers change, and otherwise by a reload. */

import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../base/errors.ts";
import type { PluginContext } from "../plugin.ts";
import { type BalancerProcess, type BalancerProgram, type Departures, NotApplied } from "../shared/balancer-program.ts";
import { describeFailure } from "../shared/file-commands.ts";
import { hasBlockedBind } from "./blocked-binds.ts";
import { type ConfigText, readConfig, withServersOf } from "./config-text.ts";
import { explain } from "./master.ts";
import type { HaproxyOptions } from "./options.ts";
import { Roster, type RosterNotes } from "./roster.ts";
import { askSocket } from "./runtime-socket.ts";

/** An HAProxy that the plugin or another program runs. */
export interface HaproxyProcess extends BalancerProcess {
  /** The socket for commands that change servers. Empty if there is none. */
  readonly socket: string;
  /** Starts HAProxy, or makes it read its files again. */
  load(): Promise<void>;
}

type Context = Pick<PluginContext<HaproxyOptions>, "options" | "processes" | "logger">;

/** HAProxy for the common code of load balancers. */
export class Haproxy implements BalancerProgram {
  readonly title = "HAProxy";
  readonly process: HaproxyProcess;
  private readonly context: Context;
  readonly roster: Roster;
  /** The configuration of the running worker. */
  private loaded: ConfigText | undefined;
  private base = "";
  /** The process id of the worker at the last look. */
  private worker: string | undefined;
  /** Why the last reload did not take effect. */
  private refusal: NotApplied | undefined;

  constructor(process: HaproxyProcess, context: Context, notes?: RosterNotes) {
    this.process = process;
    this.context = context;
    this.roster = new Roster({
      ask: (command) => askSocket(process.socket, command),
      nowMs: () => performance.now(),
      drainMs: context.options.drainMs,
      notes,
    });
  }

  get leavingCount(): number {
    return this.roster.leavingCount;
  }

  private get hasSocket(): boolean {
    return this.loaded !== undefined && this.process.runs && this.process.socket !== "";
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

  async apply(text: string, isNew: boolean, before?: string): Promise<void> {
    const haproxy = this.process;
    const base = await this.readBase();
    const wanted = readConfig(text, base);
    const running = isNew ? before : text;
    if (!haproxy.runs) this.loaded = undefined;
    else if (running !== undefined && !haproxy.isChild) this.loaded ??= readConfig(running, base);
    const why = await this.change(wanted);
    if (why === undefined) return;
    try {
      // While HAProxy waits for an address, it closes all its ports for two seconds.
      if (this.refusal && this.loaded && (await hasBlockedBind(wanted, this.loaded))) throw this.refusal;
      if (why !== "") this.context.logger.info(`reloading HAProxy: ${why}`);
      await this.reload(wanted);
    } catch (error) {
      // Servers leave over the socket in any case, so they must return too.
      if (error instanceof NotApplied && this.loaded) await this.change(withServersOf(wanted, this.loaded));
      throw error;
    }
  }

  async applyUnsaved(text: string): Promise<void> {
    const base = await this.readBase();
    const { config } = this.context.options;
    const saved = this.process.isChild ? undefined : await readFile(config, "utf8").catch(() => undefined);
    if (saved !== undefined) this.loaded ??= readConfig(saved, base);
    await this.change(readConfig(text, base));
  }

  async hasLoadedOldState(): Promise<boolean> {
    if (!this.hasSocket || !/^\s*load-server-state-from-file\s+(global|local)/m.test(this.base + this.loaded!.rest))
      return false;
    const before = this.worker;
    const info = await askSocket(this.process.socket, "show info").catch(() => "");
    this.worker = /^Pid: (\d+)/m.exec(info)?.[1] ?? before;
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
    this.context.logger.info(`reloading HAProxy: ${outcome.why}`);
    await this.reload(this.loaded!);
  }

  private async reload(wanted: ConfigText): Promise<void> {
    const load = async (): Promise<void> => {
      this.refusal = undefined;
      await this.process.load().catch((error: unknown) => {
        if (error instanceof NotApplied) this.refusal = error;
        throw error;
      });
      this.loaded = wanted;
    };
    await this.roster.reload(this.loaded, wanted, load);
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

function isSame(a: ConfigText, b: ConfigText): boolean {
  return JSON.stringify([...a.servers]) === JSON.stringify([...b.servers]);
}
