/**
 * Adds, changes and deletes servers of the running worker over its socket, without a reload. Calls must not overlap.
 *
 * Operators can use the same socket, and the plugin keeps the states and weights that they set. It must therefore tell
 * its own drains from an operator's, even after a crash. So it marks its own: it sets both the state `drain` and the
 * weight 0.
 *
 * HAProxy assumes that a server is up when the server returns to its pool, and after a reload. A dead server would then
 * get requests until its next check. So if a server was down, the plugin first tests a connection. If that fails, the
 * server stays down until HAProxy's own check passes. The plugin does not save which deleted servers were down, so it
 * skips this test after its own restart. Requests can meet a dead server between a reload and these commands. If that
 * server drops packets, each attempt waits for `timeout connect`.
 *
 * A "sticky" client is bound to one server by `cookie`, `stick`, `persist` or `use-server`, and reaches that server
 * even in the state `drain`. In such a backend, the plugin also disables the checks of a leaving server, and marks it
 * as down. That is impossible or has no effect with `on-marked-down`, `track` or `option persist`. Sticky clients then
 * reach the server until it has no request and can be deleted. They also reach a leaving server while the plugin is
 * stopped. If the plugin crashes, a server that it has marked as down stays down. To put that server back by hand, an
 * operator must also send `enable health` and `set server ... health up`.
 */

import { formatEndpoint } from "../../../base/address.ts";
import type { LeavingServerChecks } from "../../balancer/driver.ts";
import { type ConfigServer, type ParsedConfig, serverKey } from "./config-text.ts";
import {
  type DownUntil,
  type LineFilter,
  readDownServers,
  readServersState,
  readStats,
  readStreamServer,
  type ServerState,
  showStatsCommand,
} from "./runtime-socket.ts";
import { hasId, ServerIds } from "./server-ids.ts";

/** How long to retry deleting a server without clients. HAProxy refuses until it has closed the idle connections. */
const deletionMsMax = 10_000;
const deleteAgainMs = 1_000;
/**
 * The plugin remembers which servers were down when it removed them, so that they do not start as up if they return.
 * It remembers only this many, because some never return.
 */
const downAtRemovalMax = 10_000;

export interface RuntimeServersOptions {
  /** Sends a command to the worker. */
  ask(command: string, keeps?: LineFilter): Promise<string>;
  /** Whether the server accepts a connection from this machine. Never rejects. */
  acceptsConnection(server: ConfigServer): Promise<boolean>;
  nowMs(): number;
  readonly drainMs: number;
  /** The state that the plugin's previous process has saved, if it has stopped cleanly. */
  readonly savedState?: SavedServerStates | undefined;
}

/** The state that the plugin saves for its next process, which cannot read it from the worker. */
export interface SavedServerStates {
  /** The servers that an operator has drained. */
  readonly drained: readonly string[];
  readonly settings: readonly (readonly [key: string, setting: OperatorSetting])[];
}

/** "reload" if the change is not possible over the socket, with the reason. */
export type ChangeOutcome = { readonly kind: "done" } | { readonly kind: "reload"; readonly why: string };

const done: ChangeOutcome = { kind: "done" };

/** Whether the plugin marks leaving servers of the backend as down. Sticky clients ignore the state `drain`. */
function marksDownIn({ stickyBackends, canMarkDown }: ParsedConfig, backend: string): boolean {
  return stickyBackends.has(backend) && canMarkDown;
}

/**
 * Returns the commands that drain a server. They disable its agent check, which could set its state and weight again.
 * With `marksDown`, they also disable its health check, which would bring the server up again.
 */
function drainCommands(key: string, marksDown: boolean): string {
  const markDown = `; disable health ${key}; set server ${key} health down`;
  return `disable agent ${key}; set server ${key} state drain${marksDown ? markDown : ""}`;
}

/** Enables the checks that `drainCommands` has disabled. HAProxy skips a check that the server does not have. */
function enableChecksCommands(key: string, marksDown: boolean): string {
  return `${marksDown ? `enable health ${key}; ` : ""}enable agent ${key}`;
}

/**
 * Returns the commands that set a server's state by way of `maint`. That resets the server's health: like a new server,
 * it counts as up until a check fails.
 */
function resetStateCommands(key: string, admin: "ready" | "drain"): string {
  return `set server ${key} state maint; set server ${key} state ${admin}`;
}

/**
 * Whether a setting such as `check` is on: the settings have the word `on`, and no later word `off`, such as
 * `no-check`.
 */
function hasSetting({ settings }: ConfigServer, on: string, off = `no-${on}`): boolean {
  const words = settings.split(" ");
  return words.lastIndexOf(on) > words.lastIndexOf(off);
}

/**
 * Gives the server an `id` if it has none. HAProxy 2.6 puts all servers that are added without one at the same
 * positions of its hash ring, so `balance source` and `random` would not spread the requests among them.
 */
function withId(server: ConfigServer, ids: ServerIds): ConfigServer {
  if (hasId(server.settings)) return server;
  return { ...server, settings: `${server.settings} id ${ids.takeLowest(server.backend)}`.trimStart() };
}

interface WorkerServer extends ServerState {
  readonly down: DownUntil | undefined;
}

/**
 * Returns the servers that must be marked as down again after a reload, which makes HAProxy assume that all are up.
 * This is for checks that need more than a connection, such as an HTTP status, because a test connection proves nothing
 * there. Backends without any working server are skipped: their check may be wrong, and the reload may correct it.
 */
function findFailingServers(wanted: ParsedConfig, states: ReadonlyMap<string, WorkerServer>): string[] {
  if (!wanted.hasDeepChecks) return [];
  const working = new Set<string>();
  const failing: WorkerServer[] = [];
  for (const [key, server] of wanted.servers) {
    const state = states.get(key);
    if (state?.admin !== "ready") continue;
    if (state.down === undefined && server.weight > 0) working.add(state.backend);
    if (state.down !== undefined && hasSetting(server, "check")) failing.push(state);
  }
  return failing.filter(({ backend }) => working.has(backend)).map(({ backend, name }) => serverKey(backend, name));
}

/** A server that is out of its pool, but still in the worker. */
interface LeavingServer {
  /** From this time on, the plugin may close the server's connections, if its member has left or failed. */
  closeMs: number;
  /** Whether this plugin, and not an operator, has drained the server. */
  isDrainedByPlugin: boolean;
  /** Whether the plugin also marks the server as down, to keep sticky clients away. */
  readonly marksDown: boolean;
  /** Whether sticky clients send new requests to the server even while it is down, as they do with `option persist`. */
  readonly keepsStickyClients: boolean;
  /** The server's weight before it was taken out. */
  readonly weight: number | undefined;
  readonly configuredWeight: number | undefined;
  /** The earliest time for the next attempt to delete the server. */
  deleteMs?: number;
  /** When an attempt to delete the server first failed. */
  undeletableSinceMs?: number;
}

/** The state and weight that an operator has set on a server, kept to restore them after a drain or a reload. */
interface OperatorSetting {
  readonly admin: ServerState["admin"];
  readonly weight: number;
  /**
   * The server's weight in the configuration file when the operator set `weight`. If the configured weight changes
   * later, that newer value replaces the operator's.
   */
  readonly configuredWeight?: number | undefined;
}

export class RuntimeServers {
  private readonly options: RuntimeServersOptions;
  private readonly leaving = new Map<string, LeavingServer>();
  private readonly operatorSettings: Map<string, OperatorSetting>;
  /**
   * The servers that were down when they were taken out of their pool, oldest first. HAProxy forgets a server's health
   * when it deletes the server, and would assume that it is up if it returns.
   */
  private readonly downAtRemoval = new Set<string>();
  /**
   * True until the first `reconcile` or `reload`. Until then, the worker may have servers that an earlier run of the
   * plugin has drained, and that `leaving` does not list.
   */
  private mayHaveUntrackedDrains = true;

  constructor(options: RuntimeServersOptions) {
    this.options = options;
    this.operatorSettings = new Map(options.savedState?.settings);
  }

  get leavingCount(): number {
    return this.leaving.size;
  }

  /** Returns the state to save for the plugin's next start. Rejects if HAProxy does not answer. */
  async prepareForRestart(): Promise<SavedServerStates> {
    const drained = [...(await this.readStates())].flatMap(([key, state]) =>
      state.admin === "drain" && !this.wasDrainedByPlugin(key, state) ? key : [],
    );
    return { drained, settings: [...this.operatorSettings] };
  }

  /** Call this if the worker has ended. */
  forgetLeavingServers(): void {
    this.leaving.clear();
  }

  /**
   * Call this if HAProxy has loaded its servers' states from a state file. The file can bring back old drains of this
   * plugin. The next `reconcile` then recognizes them by their weight 0, and does not take them for an operator's.
   */
  resetOwnership(): void {
    this.mayHaveUntrackedDrains = true;
  }

  /**
   * Runs `load`, which reloads HAProxy. The new worker knows only the file, so this then restores what the old worker
   * had beyond the file: the states and weights that operators have set, and which servers were down.
   */
  async reload(loaded: ParsedConfig | undefined, wanted: ParsedConfig, load: () => Promise<void>): Promise<void> {
    const states = await this.readStates().catch(() => new Map<string, WorkerServer>());
    const unreachable = await this.findUnreachable(wanted, states);
    await load();
    for (const key of new Set([...unreachable, ...findFailingServers(wanted, states)]))
      await this.options.ask(`set server ${key} health down`);
    for (const [key, state] of states) {
      const leaving = this.leaving.get(key);
      const configured = loaded?.servers.get(key)?.weight ?? this.operatorSettings.get(key)?.configuredWeight;
      const isDrainedByPlugin = this.wasDrainedByPlugin(key, state);
      const weight = isDrainedByPlugin ? leaving?.weight : state.weight;
      const admin = isDrainedByPlugin && state.admin === "drain" ? "ready" : state.admin;
      // Record the operator's settings, to restore them below. Skip a server that the file declares as `disabled`: its
      // state `maint` came from the file, and not from an operator.
      if (
        wanted.backends.has(state.backend) &&
        !wanted.reloadOnlyServers.has(key) &&
        !/\bdisabled\b/.test(loaded?.servers.get(key)?.settings ?? "")
      )
        this.recordSetting(key, admin, weight, configured);
    }
    this.leaving.clear();
    this.mayHaveUntrackedDrains = false;
    for (const [key, server] of wanted.servers) {
      const { admin, weight } = this.takeSetting(key, server);
      if (admin !== "ready") await this.options.ask(`set server ${key} state ${admin}`);
      if (weight !== server.weight) await this.options.ask(`set server ${key} weight ${weight}`);
    }
  }

  /** Stops new connections to these servers. Rejects if HAProxy does not answer. */
  async drain(keys: Iterable<string>, loaded: ParsedConfig): Promise<void> {
    const states = await this.readStates();
    for (const key of keys) await this.beginDrain(key, states.get(key), loaded);
  }

  /**
   * Changes the worker's servers to those of the wanted configuration. `loaded` is the worker's current
   * configuration. Adds servers before it removes any, so that no pool is empty meanwhile.
   */
  async reconcile(wanted: ParsedConfig, loaded: ParsedConfig): Promise<ChangeOutcome> {
    const states = await this.readStates();
    const ids = new ServerIds(states.values());
    const takenOut = [...states].filter(([key, state]) => this.wasDrainedByPlugin(key, state));
    const unreachable = await this.findUnreachable(wanted, new Map(takenOut));
    for (const [key, server] of wanted.servers) {
      const state = states.get(key);
      const before = loaded.servers.get(key);
      const why =
        state === undefined
          ? await this.addServer(key, withId(server, ids), wanted, unreachable.has(key))
          : before !== undefined && before.settings !== server.settings
            ? `server ${key} has other settings`
            : await this.updateServer(key, server, state, loaded, unreachable.has(key));
      if (why !== undefined) return { kind: "reload", why };
    }
    for (const [key, state] of states) {
      if (wanted.backends.has(state.backend) && !wanted.servers.has(key) && !wanted.reloadOnlyServers.has(key))
        await this.beginDrain(key, state, loaded);
    }
    this.mayHaveUntrackedDrains = false;
    return done;
  }

  /**
   * Deletes the leaving servers that have no more connections. A server that an operator has set to `drain` or `maint`
   * is not deleted, because it must still have that state if its member returns.
   */
  async deleteDrainedServers(checks: LeavingServerChecks): Promise<ChangeOutcome> {
    const { ask, nowMs } = this.options;
    const states = await this.readStates();
    for (const key of this.leaving.keys()) if (!states.has(key)) this.leaving.delete(key);
    const connections = new Map<string, number>();
    for (const id of new Set([...this.leaving.keys()].map((key) => states.get(key)!.backendId)))
      for (const [key, { requests }] of readStats(await ask(showStatsCommand(id)))) connections.set(key, requests);
    const idle = new Map<string, LeavingServer>();
    for (const [key, leaving] of this.leaving) {
      const state = states.get(key)!;
      await this.keepDrained(key, state, leaving);
      if (!connections.has(key)) continue;
      if (connections.get(key)! > 0) {
        if (!(await this.mustCloseConnections(state, leaving, checks))) continue;
        await ask(`shutdown sessions server ${key}`);
      }
      if (leaving.isDrainedByPlugin && nowMs() >= (leaving.deleteMs ?? 0)) idle.set(key, leaving);
    }
    return this.deleteUnused(idle);
  }

  /**
   * Deletes the idle servers to which no request refers. A request can refer to a server without having a connection to
   * it, for example while it waits for a retry. Only `show sess` lists such requests. HAProxy 2.6 would delete the
   * server anyway, and could then crash.
   */
  private async deleteUnused(idle: ReadonlyMap<string, LeavingServer>): Promise<ChangeOutcome> {
    if (idle.size === 0) return done;
    const { ask, nowMs } = this.options;
    const streams = await ask("show sess", (line) => idle.has(readStreamServer(line)));
    const inUse = new Set(streams.split("\n").map(readStreamServer));
    for (const [key, leaving] of idle) {
      const why = inUse.has(key) ? this.waitForRequests(key, leaving) : await this.deleteServer(key, leaving);
      leaving.deleteMs = nowMs() + deleteAgainMs;
      if (why !== undefined) return { kind: "reload", why };
    }
    return done;
  }

  /**
   * Called for a leaving server to which requests still refer. Returns the reason for a reload, or undefined to wait.
   *
   * With `option persist`, each request of a sticky client retries the dead server for seconds, so the server may never
   * become unused. A reload then removes it after `deletionMsMax`. Other backends wait without a limit: `show sess`
   * also lists a client that only reads its answer slowly, and that must not cause a reload after each deploy.
   */
  private waitForRequests(key: string, leaving: LeavingServer): string | undefined {
    if (!leaving.keepsStickyClients) return undefined;
    return this.recordFailedDeletion(leaving) === "overdue" ? `sticky clients still use server ${key}` : undefined;
  }

  private recordFailedDeletion(leaving: LeavingServer): "overdue" | "recent" {
    const nowMs = this.options.nowMs();
    leaving.undeletableSinceMs ??= nowMs;
    return nowMs >= leaving.undeletableSinceMs + deletionMsMax ? "overdue" : "recent";
  }

  private async readStates(): Promise<ReadonlyMap<string, WorkerServer>> {
    const text = await this.options.ask("show servers state");
    const down = readDownServers(text);
    return new Map(
      readServersState(text).map((state) => {
        const key = serverKey(state.backend, state.name);
        return [key, { ...state, down: down.get(key) }];
      }),
    );
  }

  /**
   * Returns the servers that were down, and still accept no connection. The caller keeps them down until HAProxy's own
   * check passes. `starting` has the current states of the servers that HAProxy is about to assume to be up.
   */
  private async findUnreachable(wanted: ParsedConfig, starting: ReadonlyMap<string, WorkerServer>) {
    const previouslyDown = [...wanted.servers].filter(([key, server]) => {
      const wasDown = this.downAtRemoval.has(key) || starting.get(key)?.down !== undefined;
      return wasDown && hasSetting(server, "check");
    });
    const accepted = await Promise.all(previouslyDown.map(([, server]) => this.options.acceptsConnection(server)));
    return new Set(previouslyDown.filter((_, index) => !accepted[index]).map(([key]) => key));
  }

  /** Whether the server was taken out by this process of the plugin or an earlier one, and not by an operator. */
  private wasDrainedByPlugin(key: string, { admin, weight }: ServerState): boolean {
    const { savedState } = this.options;
    const leaving = this.leaving.get(key);
    if (leaving !== undefined) return leaving.isDrainedByPlugin;
    if (!this.mayHaveUntrackedDrains || admin !== "drain" || savedState?.drained.includes(key)) return false;
    return weight === 0;
  }

  private async beginDrain(key: string, state: WorkerServer | undefined, loaded: ParsedConfig) {
    if (state === undefined || this.leaving.has(key)) return;
    const configured = loaded.servers.get(key);
    const isDrainedByPlugin = this.wasDrainedByPlugin(key, state);
    const weight = isDrainedByPlugin ? undefined : state.weight;
    const leaving = {
      closeMs: this.options.nowMs() + this.options.drainMs,
      isDrainedByPlugin,
      marksDown: marksDownIn(loaded, state.backend),
      keepsStickyClients: loaded.persistBackends.has(state.backend) && loaded.stickyBackends.has(state.backend),
      weight,
      configuredWeight: configured?.weight,
    };
    this.leaving.set(key, leaving);
    if (state.down !== undefined) this.downAtRemoval.add(key);
    if (this.downAtRemoval.size > downAtRemovalMax)
      this.downAtRemoval.delete(this.downAtRemoval.values().next().value!);
    this.recordSetting(key, "ready", weight, configured?.weight);
    await this.keepDrained(key, state, leaving);
  }

  /**
   * Drains a leaving server, and drains it again if an operator has made it `ready` or given it a weight meanwhile. If
   * the operator sets `maint`, the server is the operator's from then on, and gets its weight and checks back.
   */
  private async keepDrained(key: string, { admin, weight, down }: WorkerServer, leaving: LeavingServer): Promise<void> {
    const { ask } = this.options;
    const isOut = weight === 0 && (!leaving.marksDown || down === "untilCommand");
    if (admin === "ready" || (admin === "drain" && leaving.isDrainedByPlugin && !isOut)) {
      if (leaving.isDrainedByPlugin && weight !== 0) this.recordSetting(key, "ready", weight, leaving.configuredWeight);
      leaving.isDrainedByPlugin = true;
      await ask(`set server ${key} weight 0; ${drainCommands(key, leaving.marksDown)}`);
    } else if (admin === "maint" && leaving.isDrainedByPlugin) {
      leaving.isDrainedByPlugin = false;
      await ask(`set server ${key} weight ${leaving.weight ?? "100%"}`);
      await ask(enableChecksCommands(key, leaving.marksDown));
    }
  }

  /**
   * Whether to close a leaving server's connections now. They are closed only after `drainMs`, and only if the member's
   * agent has left for good, or if the member is not alive and the server does not answer either.
   */
  private async mustCloseConnections(
    state: ServerState,
    leaving: LeavingServer,
    checks: LeavingServerChecks,
  ): Promise<boolean> {
    const { drainMs, nowMs } = this.options;
    const status = checks.statusOf(state.name);
    if (status !== "alive" && nowMs() < leaving.closeMs) return false;
    if (status === "left" && !(await checks.mayHaveRestarted(state.name))) return true;
    if (status !== "alive" && !(await checks.isReachable(state.address, state.port))) return true;
    leaving.closeMs = nowMs() + Math.max(drainMs, status === "alive" ? 0 : deleteAgainMs);
    return false;
  }

  private recordSetting(
    key: string,
    admin: OperatorSetting["admin"],
    weight: number | undefined,
    configuredWeight?: number,
  ): void {
    const hasWeight = weight !== undefined && configuredWeight !== undefined && weight !== configuredWeight;
    if (hasWeight) this.operatorSettings.set(key, { admin, weight, configuredWeight });
    else if (admin !== "ready") this.operatorSettings.set(key, { admin, weight: 0, configuredWeight: undefined });
  }

  private takeSetting(key: string, server: ConfigServer): Pick<OperatorSetting, "admin" | "weight"> {
    const setting = this.operatorSettings.get(key);
    this.operatorSettings.delete(key);
    this.downAtRemoval.delete(key);
    const weight = setting?.configuredWeight === server.weight ? setting.weight : server.weight;
    return { admin: setting?.admin ?? "ready", weight };
  }

  private async addServer(key: string, server: ConfigServer, { hasDynamicCookies }: ParsedConfig, startsDown: boolean) {
    const { settings } = server;
    const { admin, weight } = this.takeSetting(key, server);
    this.leaving.delete(key);
    // A new server starts in `maint`, and counts as up as soon as it leaves that state. If it must start as down, pass
    // through `drain`, so that it gets no request before it is marked as down.
    const markDown = startsDown ? [`set server ${key} state drain`, `set server ${key} health down`] : [];
    const commands = [
      `add server ${key} ${formatEndpoint(server)} weight ${weight} ${settings}`.trimEnd(),
      // A new server is in maintenance, and runs no checks. In HAProxy 2.6 it has no cookie either.
      ...(hasDynamicCookies ? [`enable dynamic-cookie backend ${server.backend}`] : []),
      ...(hasSetting(server, "check") ? [`enable health ${key}`] : []),
      ...(hasSetting(server, "agent-check") ? [`enable agent ${key}`] : []),
      ...(hasSetting(server, "disabled", "enabled")
        ? []
        : [...markDown, admin === "ready" ? `enable server ${key}` : `set server ${key} state ${admin}`]),
    ];
    const answer = await this.options.ask(commands.join("; "));
    if (answer.startsWith("New server registered")) return undefined;
    this.recordSetting(key, admin, weight, server.weight);
    return `server ${key} is not added: ${answer}`;
  }

  private async updateServer(
    key: string,
    server: ConfigServer,
    state: WorkerServer,
    loaded: ParsedConfig,
    staysDown: boolean,
  ) {
    const { ask } = this.options;
    const before = loaded.servers.get(key);
    const { address, port } = server;
    if (state.address !== address || state.port !== port) {
      const answer = await ask(`set server ${key} addr ${address} port ${port}`);
      if (!/changed|no need to change/i.test(answer)) return `server ${key} does not move: ${answer}`;
    }
    const isDrainedByPlugin = this.wasDrainedByPlugin(key, state);
    const { weight } = this.takeSetting(key, server);
    this.leaving.delete(key);
    if (state.weight !== weight && (isDrainedByPlugin || before?.weight !== server.weight)) {
      const answer = await ask(`set server ${key} weight ${weight}`);
      if (answer !== "") return `server ${key} gets no other weight: ${answer}`;
    }
    if (isDrainedByPlugin)
      await ask(enableChecksCommands(key, state.down === "untilCommand" || marksDownIn(loaded, state.backend)));
    if (!isDrainedByPlugin || state.admin !== "drain") return undefined;
    const ready = `set server ${key} state ready`;
    const answer = await ask(
      staysDown ? `set server ${key} health down; ${ready}` : state.down ? resetStateCommands(key, "ready") : ready,
    );
    return answer === "" ? undefined : `server ${key} does not come back: ${answer}`;
  }

  /**
   * Tries to delete the server. If HAProxy has refused for `deletionMsMax`, returns that as the reason for a reload.
   */
  private async deleteServer(key: string, leaving: LeavingServer): Promise<string | undefined> {
    const { ask } = this.options;
    const answer = await ask(`set server ${key} state maint; del server ${key}`);
    if (/deleted|no such server/i.test(answer)) {
      this.leaving.delete(key);
      return undefined;
    }
    // Return the server to `drain`. In `maint`, it would look as if an operator had taken it out.
    await ask(drainCommands(key, leaving.marksDown));
    return this.recordFailedDeletion(leaving) === "overdue" ? `server ${key} is not deleted: ${answer}` : undefined;
  }
}
