/** Asks the workers of the running HAProxy whether they send requests to given endpoints. */

import { readFile } from "node:fs/promises";
import { canonicalIp, formatEndpoint } from "../../../base/address.ts";
import { refusesConnections } from "../../balancer/blocked-binds.ts";
import { readCommandLine } from "../../balancer/child-process.ts";
import type { RunningServer, RunningServers } from "../../balancer/driver.ts";
import {
  bindsOf,
  type ConfigServer,
  checkIntervalMs,
  type ParsedConfig,
  readConfig,
  serverKey,
} from "./config-text.ts";
import {
  askSocket,
  readConnectionCount,
  readDownServers,
  readProcesses,
  readServersState,
  readStats,
  readWorkerPid,
  type ServerState,
  type ServerStats,
  showStatsCommand,
} from "./runtime-socket.ts";

/** The most attempts to ask all workers. If a reload happens or a worker exits meanwhile, the attempt is repeated. */
const attemptsMax = 3;

/** The sockets of an HAProxy. */
interface Sockets {
  readonly socket: string;
  readonly masterSocket: string;
  hasPredecessor?(): Promise<boolean>;
}

interface Worker {
  readonly pid: number;
  readonly isOld: boolean;
  ask(command: string): Promise<string>;
}

interface Workers {
  readonly reachable: readonly Worker[];
  /** Set if there may be workers that cannot be asked. The message gives the reason and the remedy. */
  readonly whyIncomplete?: string | undefined;
}

export class ServerFinder {
  private readonly sockets: Sockets;
  /** Caches the last parsed configuration, because parsing a large one takes longer than HAProxy takes to answer. */
  private parsed: { readonly text: string; readonly base: string; readonly config: ParsedConfig } | undefined;

  constructor(sockets: Sockets) {
    this.sockets = sockets;
  }

  /**
   * Asks the workers for their servers at `endpoints`. The plugin's file (`text`) and `base_config` (`base`) only tell
   * which backends are the plugin's, and which are sticky. `fixed` has the servers that the template hard-codes.
   */
  async find(endpoints: ReadonlySet<string>, text: string, base: string, fixed: string): Promise<RunningServers> {
    const paths = [this.sockets.masterSocket, this.sockets.socket].filter((path) => path !== "");
    if (paths.length === 0)
      return { kind: "blind", why: "the plugin cannot ask HAProxy. Set the option master_socket" };
    if (this.parsed?.text !== text || this.parsed.base !== base)
      this.parsed = { text, base, config: readConfig(text, base) };
    const { config } = this.parsed;
    let workers = await this.listWorkers();
    for (let attempt = 1; workers !== undefined; attempt++) {
      const before = workers;
      const answer = askWorkers(before, endpoints, config, readConfig(fixed));
      // Ignore an error for now. It is thrown below if the workers have not changed meanwhile.
      await answer.catch(() => undefined);
      workers = await this.listWorkers();
      if (JSON.stringify(workers) === JSON.stringify(before)) return answer;
      if (attempt === attemptsMax) throw new Error("HAProxy changes its workers faster than they answer");
    }
    // No socket answers, but that also happens during a reload, or with wrong paths. So HAProxy counts as stopped only
    // if all its listening addresses refuse connections.
    const closed = await Promise.all(bindsOf(`${base}\n${text}`).map(refusesConnections));
    if (closed.length > 0 && !closed.includes(false)) return { kind: "stopped" };
    return {
      kind: "blind",
      code: "no-socket",
      why: `the plugin cannot use ${paths.join(" or ")}. Check that HAProxy runs, the path, and the agent's rights`,
    };
  }

  /** Returns undefined if no socket leads to a worker. */
  private async listWorkers(): Promise<Workers | undefined> {
    const { socket, masterSocket } = this.sockets;
    const master = readProcesses(await askIfOpen(masterSocket, "show proc"));
    if (master !== undefined) {
      const reachable = [...master.workers, ...master.oldWorkers].map((pid) => ({
        pid,
        // While HAProxy 3.1 and later load a configuration, an old worker still accepts new clients.
        isOld: master.workers.length > 0 && !master.workers.includes(pid),
        ask: (command: string) => askSocket(masterSocket, `@!${pid} ${command}`),
      }));
      const why = "the HAProxy of a killed agent still serves clients. Wait until it has ended";
      return { reachable, whyIncomplete: (await this.sockets.hasPredecessor?.()) ? why : undefined };
    }
    const pid = readWorkerPid(await askIfOpen(socket, "show info"));
    if (pid === undefined) return undefined;
    const reachable = [{ pid, isOld: false, ask: (command: string) => askSocket(socket, command) }];
    const why = "old workers of HAProxy may still serve clients. Set the option master_socket to a socket that works";
    return { reachable, whyIncomplete: (await isOnlyWorker(pid)) ? undefined : why };
  }
}

/** Resolves to "" if the socket cannot be opened, or if a reload closes it. Rejects if HAProxy hangs. */
async function askIfOpen(path: string, command: string): Promise<string> {
  if (path === "") return "";
  return askSocket(path, command).catch((error: NodeJS.ErrnoException) => {
    if (["ENOENT", "EACCES", "ECONNREFUSED", "ECONNRESET", "EPIPE"].includes(error.code ?? "")) return "";
    throw error;
  });
}

/** Whether the worker is the only child of a master process. Returns false if `/proc` does not show that. */
async function isOnlyWorker(pid: number): Promise<boolean> {
  const read = (path: string) => readFile(`/proc/${path}`, "utf8").catch(() => "");
  const [, name, parent] = /^\d+ \((.*)\) \S (\d+) /.exec(await read(`${pid}/stat`)) ?? [];
  // If HAProxy runs in a container, it reports an ID of its own namespace, which belongs to another process here.
  if (!(await readCommandLine(pid)).includes("haproxy") || (await read(`${parent}/comm`)).trim() !== name) return false;
  return (await read(`${parent}/task/${parent}/children`)).trim() === String(pid);
}

async function askWorkers(
  { reachable, whyIncomplete }: Workers,
  endpoints: ReadonlySet<string>,
  config: ParsedConfig,
  fixed: ParsedConfig,
): Promise<RunningServers> {
  const found = new Map<string, Required<RunningServer>>();
  // Ask one worker at a time, because the master process accepts only ten connections.
  for (const worker of reachable) {
    for (const server of await askWorker(worker, endpoints, config, fixed)) {
      const key = `${server.pool} ${server.endpoint} ${server.isFixed}`;
      const other = found.get(key);
      found.set(key, other === undefined ? server : mergeWorkerAnswers(server, other));
    }
  }
  const servers = [...found.values()];
  return whyIncomplete === undefined ? { kind: "known", servers } : { kind: "partial", servers, why: whyIncomplete };
}

/**
 * Asks one worker about its servers at the endpoints. Reads the states before the request counts, so that a
 * server reported as out and without requests cannot get another request.
 */
async function askWorker(
  { isOld, ask }: Worker,
  endpoints: ReadonlySet<string>,
  config: ParsedConfig,
  fixed: ParsedConfig,
) {
  const states = await ask("show servers state");
  const down = readDownServers(states);
  const blocksStickyClients = ({ backend, name, admin }: ServerState) =>
    admin === "maint" ||
    (admin === "drain" && config.canMarkDown && down.get(serverKey(backend, name)) === "untilCommand");
  const matches = readServersState(states).filter(
    (one) => config.backends.has(one.backend) && endpoints.has(endpointOf(one)),
  );
  const connections = isOld && matches.length > 0 ? readConnectionCount(await ask("show info")) : 0;
  const describe = (server: ServerState, stats: ServerStats): Required<RunningServer> => {
    const pool = server.backend;
    const { check, hasCookie, isDown, requests } = stats;
    const written = config.servers.get(serverKey(pool, server.name));
    const isSticky = hasCookie || config.stickyBackends.has(pool);
    const isBarred = blocksStickyClients(server);
    const isOpen = server.admin === "ready" || (isSticky && (config.hasPersistOption || !isBarred));
    // An old worker from before a reload does not get the plugin's drains. It accepts no new clients, but takes one
    // more request on each of its idle connections, and may send that request to this server.
    const state = !isOpen ? "out" : isOld ? "doubtful" : "routed";
    const hasDeepCheck = check !== "" && state === "routed" && config.hasDeepChecks;
    return {
      pool,
      endpoint: endpointOf(server),
      state,
      requests,
      isDown: isDown && !isOld && !isBarred,
      ownCheck: state === "routed" && !isDown ? ownCheckOf(check, written, config) : undefined,
      isServing: state === "routed" && passesCheck(stats),
      checkMs: hasDeepCheck ? checkIntervalMs(written) : 0,
      // HAProxy shows a new server as up before its first check has ended, so that state proves nothing yet.
      isChecking: hasDeepCheck && !isDown && !check.includes("OK"),
      isFixed: hasServer(fixed, server),
      oldConnections: state === "doubtful" ? connections : 0,
    };
  };
  const servers: Required<RunningServer>[] = [];
  for (const id of new Set(matches.map(({ backendId }) => backendId))) {
    const own = matches.filter(({ backendId }) => backendId === id);
    const rows = readStats(await ask(showStatsCommand(id, own.length === 1 ? own[0]!.id : undefined)));
    for (const server of own) {
      const key = serverKey(server.backend, server.name);
      const stats = rows.get(key);
      if (stats === undefined) throw new Error(`HAProxy shows no statistics of the server ${key}`);
      servers.push(describe(server, stats));
    }
  }
  return servers;
}

/** A server without a check passes too. */
function passesCheck({ check, isDown }: ServerStats): boolean {
  return !isDown && (check === "" || check.includes("OK"));
}

/**
 * Returns the result of HAProxy's own check of a server, or undefined if the check has failed or does not count. A
 * check at another `port` or `addr` proves nothing about the server's endpoint, so it does not count. The exception is
 * a configuration with `source`: the plugin's own test connection comes from another address there, and is no better.
 */
function ownCheckOf(check: string, server: ConfigServer | undefined, config: ParsedConfig): RunningServer["ownCheck"] {
  if (/(^| )(port|addr) /.test(server?.settings ?? "") && !config.hasSource) return undefined;
  const intervalMs = checkIntervalMs(server);
  if (/^L[467]OK$/.test(check)) return { result: "passed", intervalMs };
  return /^(\* )?(INI|UNK|L[467]OK)$/.test(check) ? { result: "awaited", intervalMs } : undefined;
}

function hasServer({ reloadOnlyServers, servers }: ParsedConfig, server: ServerState): boolean {
  const key = serverKey(server.backend, server.name);
  const written = servers.get(key);
  return written === undefined ? reloadOnlyServers.has(key) : endpointOf(written) === endpointOf(server);
}

/** HAProxy writes some IPv6 addresses in another form than serf-ts does. */
function endpointOf({ address, port }: { readonly address: string; readonly port: number }): string {
  return formatEndpoint({ address: (address.includes(":") && canonicalIp(address)) || address, port });
}

function mergeWorkerAnswers(one: Required<RunningServer>, other: Required<RunningServer>): Required<RunningServer> {
  const state = (["routed", "doubtful"] as const).find((it) => it === one.state || it === other.state) ?? "out";
  return {
    ...one,
    state,
    requests: one.requests + other.requests,
    oldConnections: one.oldConnections + other.oldConnections,
    isDown: one.isDown || other.isDown,
    ownCheck: one.isDown || other.isDown ? undefined : (one.ownCheck ?? other.ownCheck),
    isServing: one.isServing || other.isServing,
    isChecking: one.isChecking || other.isChecking,
  };
}
