/** Applies configurations to HAProxy: over its socket if only servers change, and otherwise by a reload. */

import { readFile } from "node:fs/promises";
import { messageOf } from "../../../base/errors.ts";
import { type ReloadBinds, recordRefusal, whyStillBlocked } from "../../balancer/blocked-binds.ts";
import {
  type BalancerDriver,
  type BalancerProcess,
  type ConfigCheckResult,
  type LeavingServerChecks,
  ReloadRefused,
  type RunningServers,
} from "../../balancer/driver.ts";
import type { PluginContext } from "../../plugin.ts";
import { checkConfig, listFiles } from "./check.ts";
import { bindsOf, findSharedAddress, type ParsedConfig, readConfig } from "./config-text.ts";
import { askThroughMaster, HaproxyReloadRefused } from "./master.ts";
import type { HaproxyOptions } from "./options.ts";
import { RuntimeServers, type SavedServerStates } from "./runtime-servers.ts";
import { askSocket, readWorkerPid } from "./runtime-socket.ts";
import { ServerFinder } from "./server-finder.ts";

const refusalPrefix = "HAProxy goes on with its old configuration: ";
/**
 * Used as the text of `base_config` if the agent cannot read those files. They may have a `default-server` line, whose
 * settings a server added over the socket would lack. A quoted setting cannot be sent over the socket, so this text
 * forces a reload for every change of servers. In a reload, HAProxy applies the real defaults itself.
 */
const unknownBase = 'defaults\ndefault-server "unknown"';
/**
 * The time limit for testing whether a server that was down accepts connections again. It is short, because all other
 * changes of servers wait meanwhile. A slower server stays down until HAProxy's own check passes.
 */
const connectMsMax = 500;

/** An HAProxy that the plugin or another program runs. */
export interface HaproxyProcess extends BalancerProcess {
  /** The socket for commands that change servers. Empty if there is none. */
  readonly socket: string;
  /** The socket of its master process. Empty if there is none. */
  readonly masterSocket: string;
  /** Whether an earlier HAProxy, which has handed its ports to this one, still serves clients. */
  hasPredecessor?(): Promise<boolean>;
  /** Starts HAProxy, or makes it read its files again. */
  load(): Promise<void>;
}

type Context = Pick<PluginContext<HaproxyOptions>, "options" | "processes" | "logger" | "dataDirectory" | "pools">;

export class Haproxy implements BalancerDriver {
  readonly title = "HAProxy";
  readonly process: HaproxyProcess;
  private readonly context: Context;
  readonly runtimeServers: RuntimeServers;
  private readonly finder: ServerFinder;
  /** The process id of the worker at the last call of `hasLoadedOldState`. */
  private lastWorkerPid: number | undefined;
  /** The text of the files in `baseConfig` at the time when the plugin first saw this worker. */
  private loadedBase: { readonly worker: number | undefined; readonly text: string } | undefined;
  /**
   * Whether commands for the worker go through the master's socket. That is needed if the worker has no socket of its
   * own, or if a failed reload has replaced that socket's file with a dead one. Without this route, each change of
   * servers would need a reload, and old workers would keep sending requests to removed servers.
   */
  private usesMaster = false;

  constructor(process: HaproxyProcess, context: Context, savedState?: SavedServerStates) {
    this.process = process;
    this.context = context;
    this.finder = new ServerFinder(process);
    this.runtimeServers = new RuntimeServers({
      ask: (command, keeps) =>
        this.usesMaster
          ? askThroughMaster(process.masterSocket, command, keeps)
          : askSocket(process.socket, command, undefined, keeps),
      acceptsConnection: async ({ address, port }) =>
        (await context.pools.connect(address, port, connectMsMax)) === "accepted",
      nowMs: () => performance.now(),
      drainMs: context.options.drainMs,
      savedState,
    });
  }

  get leavingCount(): number {
    return this.runtimeServers.leavingCount;
  }

  private get hasSocket(): boolean {
    return this.process.isRunning && (this.process.socket !== "" || this.usesMaster);
  }

  async check(path: string): Promise<ConfigCheckResult> {
    const verdict = await checkConfig(this.context, path);
    return verdict.isComplete ? verdict : { ...verdict, isStopped: (await this.whyNotServing("")) !== undefined };
  }

  async findClash(text: string): Promise<string | undefined> {
    const address = findSharedAddress(text, await this.readBase());
    return (
      address && `two frontends open ${address}, and each would get half of its clients. Remove one, or change bind`
    );
  }

  async setServers(text: string, running: string, isUrgent: boolean): Promise<string | undefined> {
    const base = await this.readBase();
    // `running` is empty if the agent could not read the file at its start. If no reload is possible either, assume
    // that HAProxy has this configuration with other servers. `reconcile` asks HAProxy which servers it really has.
    const known = running === "" && isUrgent && this.hasSocket ? text : running;
    const wanted = readConfig(text, base);
    const loaded = readConfig(known, base);
    await this.recordWorker(base);
    if (this.process.socket === "") this.usesMaster ||= await this.needsMaster();
    if (loaded.textWithoutServers !== wanted.textWithoutServers) return "more than servers has changed";
    if (isUrgent) this.usesMaster = await this.needsMaster();
    if (!this.hasSocket)
      return haveSameServers(loaded, wanted) ? undefined : "servers have changed, and there is no socket";
    try {
      const outcome = await this.runtimeServers.reconcile(wanted, loaded);
      return outcome.kind === "reload" ? outcome.why : undefined;
    } catch (error) {
      return messageOf(error);
    }
  }

  async reload(text: string, running: string, why: string): Promise<void> {
    const { context, process } = this;
    const base = await this.readBase();
    const binds = process.isRunning ? await this.listReloadBinds(text, running) : undefined;
    const blocked = binds && (await whyStillBlocked(context, binds));
    if (blocked !== undefined) throw new ReloadRefused(refusalPrefix + blocked);
    if (why !== "") context.logger.info(`reloading HAProxy: ${why}`);
    await this.runtimeServers.reload(binds && readConfig(running, base), readConfig(text, base), async () => {
      await process.load().catch(async (error: unknown) => {
        if (!(error instanceof HaproxyReloadRefused) || binds === undefined) throw error;
        const reason = await recordRefusal(context, binds);
        throw reason === undefined ? error : error.withLikelyReason(reason);
      });
      this.usesMaster = process.socket === "" && (await this.needsMaster());
      await this.recordWorker(base);
    });
  }

  async whyBlocked(text: string, running: string): Promise<string | undefined> {
    if (readConfig(text).textWithoutServers === readConfig(running).textWithoutServers) return undefined;
    const blocked = await whyStillBlocked(this.context, await this.listReloadBinds(text, running));
    return blocked && refusalPrefix + blocked;
  }

  async whyNotServing(running: string): Promise<string | undefined> {
    const { isChild, socket, masterSocket } = this.process;
    if (isChild || socket + masterSocket === "") return undefined;
    const [ask, path] = socket === "" || this.usesMaster ? [askThroughMaster, masterSocket] : [askSocket, socket];
    try {
      const [header, ...loaded] = (await ask(path, "show backend")).split("\n");
      const own = running.match(/(?<=^(backend|listen) )\S+/gm);
      if (header !== "# name" || own === null || own.some((name) => loaded.includes(name))) return undefined;
      return `HAProxy has not read ${this.context.options.config}. Add it to HAProxy's command with -f, and restart HAProxy`;
    } catch (error) {
      const isDown = ["ENOENT", "ECONNREFUSED"].includes((error as NodeJS.ErrnoException).code ?? "");
      return isDown ? `HAProxy does not answer at ${path}. Start it, or correct that path` : undefined;
    }
  }

  async findServers(endpoints: ReadonlySet<string>, running: string, fixed: string): Promise<RunningServers> {
    return this.finder.find(endpoints, running, this.loadedBase?.text ?? (await this.readBase()), fixed);
  }

  async findWorker(): Promise<number | undefined> {
    const { masterSocket, socket } = this.process;
    return (await askForWorkerPid(askSocket, socket)) ?? askForWorkerPid(askThroughMaster, masterSocket);
  }

  async hasLoadedOldState(running: string): Promise<boolean> {
    const text = `${this.loadedBase?.text}\n${running}`;
    if (!this.hasSocket || !/^[ \t]*load-server-state-from-file\s+(global|local)/m.test(text)) return false;
    const before = this.lastWorkerPid;
    this.lastWorkerPid = (await this.findWorker()) ?? before;
    if (this.lastWorkerPid === before) return false;
    this.runtimeServers.resetOwnership();
    return true;
  }

  async drain(servers: readonly string[], running: string): Promise<string | undefined> {
    if (!this.hasSocket) return undefined;
    const loaded = readConfig(running, this.loadedBase?.text);
    await this.runtimeServers.drain(servers, loaded);
    return servers.some((key) => loaded.reloadOnlyServers.has(key))
      ? "the socket cannot bring a drained server back"
      : undefined;
  }

  async deleteDrainedServers(departures: LeavingServerChecks): Promise<string | undefined> {
    if (!this.hasSocket) {
      this.runtimeServers.forgetLeavingServers();
      return undefined;
    }
    const outcome = await this.runtimeServers.deleteDrainedServers(departures);
    return outcome.kind === "reload" ? outcome.why : undefined;
  }

  private async listReloadBinds(text: string, running: string): Promise<ReloadBinds> {
    const base = await this.readBase();
    const worker = await this.recordWorker(base);
    // Skip binds with `transparent` or `namespace`: HAProxy can open those addresses, but the agent cannot test them.
    const wanted = bindsOf(`${base}\n${text}`).filter((one) => !/\s(transparent|namespace)\b/.test(one.settings));
    return { wanted, open: bindsOf(`${this.loadedBase?.text}\n${running}`), worker };
  }

  private async needsMaster(): Promise<boolean> {
    const { masterSocket, socket } = this.process;
    if (masterSocket === "" || (await askForWorkerPid(askSocket, socket)) !== undefined) return false;
    // The master's socket needs the level "admin". With a lower level, HAProxy would ignore the commands.
    return (await askThroughMaster(masterSocket, "show cli level").catch(() => "")) === "admin";
  }

  private async recordWorker(base: string): Promise<number | undefined> {
    const worker = await this.findWorker();
    if (this.loadedBase === undefined || (worker !== undefined && worker !== this.loadedBase.worker))
      this.loadedBase = { worker, text: base };
    return worker;
  }

  /** Like `readBase`, but resolves to undefined if the agent has never been able to read the files. */
  async readKnownBase(): Promise<string | undefined> {
    const base = await this.readBase();
    return base === unknownBase ? undefined : base;
  }

  /** Returns the text of the files in `baseConfig`. If they are unreadable, returns their last known text. */
  private async readBase(): Promise<string> {
    try {
      const files = await listFiles(this.context.options.baseConfig);
      return (await Promise.all(files.map((file) => readFile(file, "utf8")))).join("\n");
    } catch {
      return this.loadedBase?.text ?? unknownBase;
    }
  }
}

/** Returns the worker's process id, or undefined if there is no socket or no answer. */
async function askForWorkerPid(
  ask: typeof askSocket | typeof askThroughMaster,
  socket: string,
): Promise<number | undefined> {
  return socket === "" ? undefined : readWorkerPid(await ask(socket, "show info").catch(() => ""));
}

function haveSameServers(a: ParsedConfig, b: ParsedConfig): boolean {
  return JSON.stringify([...a.servers]) === JSON.stringify([...b.servers]);
}
