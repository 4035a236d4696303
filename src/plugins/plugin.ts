/**
 * The interface between a plugin and its agent. A plugin is a module that exports one declaration as `plugin`. `start`
 * gets a context, which gives access to the agent. The plugin runs in a thread of its own, so that it cannot block the
 * agent.
 *
 * ```ts
 * import { definePlugin, text } from "serf-ts/plugins";
 *
 * export const plugin = definePlugin({
 *   name: "greeter",
 *   description: "Greets members that join",
 *   options: { greeting: { type: text(), default: "hello", doc: "What to say." } },
 *   start({ events, options, logger }) {
 *     events.onMembers("member-join", (members) => {
 *       for (const { name } of members) logger.info(`${options.greeting}, ${name}`);
 *     });
 *     return {};
 *   },
 * });
 * ```
 */

import type { OptionDeclarations, ResolvedOptions } from "../base/options.ts";
import type { ProcessResult, RunOptions, StartOptions } from "../base/program-options.ts";
import type { KnownInstances, ServiceOptions } from "../base/service-instance.ts";

export type { ProcessResult, RunOptions, StartOptions };

/** A plugin: its name, its options and its code. */
export interface Plugin<D extends OptionDeclarations = OptionDeclarations> {
  /** 1 to 32 lower-case letters, digits and dashes, starting with a letter. */
  readonly name: string;
  /** One line with at most 100 characters, for `serf plugin list`. */
  readonly description: string;
  /** The options. Files and commands use the names in snake_case: `checkCommand` becomes `check_command`. */
  readonly options: D;
  /**
   * The plugins that this one needs. Each runs before this plugin starts, as one instance that all plugins share.
   * `context.use` calls them.
   */
  readonly buildsOn?: readonly string[];
  /**
   * The actions that operators can run by `serf plugin NAME ACTION`. `RunningPlugin.actions` has their code. Names
   * follow the rules for plugin names.
   */
  readonly actions?: Readonly<Record<string, PluginAction>>;
  /**
   * Checks options that depend on each other. Returns the mistake, or undefined. Called before the plugin is installed
   * or changed.
   */
  checkOptions?(options: ResolvedOptions<D>): string | undefined;
  /** Starts the plugin. If it throws or rejects, the plugin has failed and is retried with increasing delays. */
  start(context: PluginContext<ResolvedOptions<D>>): RunningPlugin | Promise<RunningPlugin>;
}

/** An action as `serf plugin info` shows it. */
export interface PluginAction {
  /** The arguments of the action, such as "[FILE]", or an empty string. */
  readonly usage: string;
  /** A one-line description. */
  readonly doc: string;
  /**
   * Lets every RPC client use the action, not only the agent's owner. Set it only if the action shows no secret, and if
   * its words choose no command, code or path.
   */
  readonly open?: boolean;
}

/** The result of `start`. */
export interface RunningPlugin {
  /**
   * Ends the work that the plugin started without its context. The context ends its own timers and programs. The limit
   * is 10 seconds.
   */
  stop?(ending: PluginEnding): void | Promise<void>;
  /**
   * The functions that other plugins can call. Arguments and results pass between threads, so they must be plain data.
   */
  readonly api?: PluginApi;
  /**
   * The code of the declared actions. Each gets the remaining words of the command line. A returned string is printed
   * as it is, and anything else as JSON. For `{ text, json }` the command prints the text, or the JSON with
   * `-format=json`. An error fails only the command, not the plugin.
   */
  readonly actions?: Readonly<Record<string, (words: readonly string[]) => unknown>>;
}

/**
 * @internal Why a plugin starts.
 *
 * - "change": an operator has changed its options. If the start fails, the agent returns to the former ones.
 * - "addition": an operator has installed or enabled it, and it has not run since.
 * - "restart": nobody waits for the result. The agent has started, or the running plugin has failed.
 */
export type StartCause = "change" | "addition" | "restart";

/** @internal With which options a load balancer serves the instance's pools. With "none", it is listed as "waiting". */
export type Serving = "current" | "former" | "none";

/**
 * Why a plugin must stop.
 *
 * - "removed": the operator disabled or removed the instance. Undo changes in files that the plugin does not own.
 * - "stopped": the plugin may start again later. The agent ends, options change, or a plugin that it needs has stopped.
 *
 * `stop` is not called if the plugin fails or the machine stops.
 */
export type PluginEnding = "removed" | "stopped";

/** The functions that a plugin offers to other plugins. */
export type PluginApi = Readonly<
  // biome-ignore lint/suspicious/noExplicitAny: the two plugins agree on the types
  Record<string, (...args: any[]) => unknown>
>;

/** A `PluginApi` as another plugin calls it: every function returns a promise. */
export type RemoteApi<A> = {
  readonly [K in keyof A]: A[K] extends (...args: infer P) => infer R ? (...args: P) => Promise<Awaited<R>> : never;
};

/** A plugin's access to its agent. */
export interface PluginContext<O = unknown> {
  /** The name of this instance: the plugin's name, or the name given by `-as`. */
  readonly instance: string;
  readonly options: O;
  readonly members: PluginMembers;
  readonly events: PluginEvents;
  readonly queries: PluginQueries;
  readonly tags: PluginTags;
  /** Older agents do not have it. */
  readonly services?: PluginServices;
  readonly agent: PluginAgent;
  readonly logger: PluginLogger;
  /**
   * Returns the data folder of this instance, which survives restarts. The first call creates it. Rejects if the agent
   * has no plugin directory.
   */
  dataDirectory(): Promise<string>;
  readonly scheduler: PluginScheduler;
  readonly processes: PluginProcesses;
  /** @internal For the built-in plugins that keep pools. Agents and benches always set it. */
  readonly pools?: {
    readonly cause: StartCause;
    /** Opens a TCP connection, and closes it. Never rejects. */
    connect(address: string, port: number, timeoutMs: number): Promise<"accepted" | "refused" | "silent">;
    /** Makes the agent fetch lists of instances while the plugin runs. Resolves when the members have them. */
    readInstances(): Promise<void>;
    /** Names the failed members that stay in its pools, and their endpoints, for listings, the doctor and the metrics. */
    reportKept(names: readonly string[], endpoints: readonly string[]): void;
    /** Reports whether a load balancer serves the pools of this instance. */
    reportServing(serving: Serving): void;
    /** Returns the other instances of this plugin that have the older right to their files and addresses. */
    rivals(): Promise<readonly { readonly name: string; readonly options: object }[]>;
  };
  /** Aborted when the plugin must stop. */
  readonly signal: AbortSignal;
  /**
   * Sets the text that `serf plugin list` and `serf info` show next to "running", such as "3 servers in 2 pools". At
   * most 200 characters.
   */
  setStatus(text: string): void;
  /** Reports a temporary problem, such as a failing check. It is shown until the plugin clears it with undefined. */
  setProblem(text: string | undefined): void;
  /** Reports that the plugin has failed. The instance stops and is started again after a delay. */
  fail(error: unknown): void;
  /** Returns the functions of another plugin, which must be in `buildsOn`. */
  use<A extends PluginApi>(name: string): RemoteApi<A>;
}

/** A member as this node sees it. */
export interface PluginMember extends KnownInstances {
  readonly name: string;
  /** The IP address. */
  readonly address: string;
  /** The port of the member's Serf agent. */
  readonly port: number;
  readonly status: "alive" | "leaving" | "left" | "failed";
  readonly tags: Readonly<Record<string, string>>;
  /** Only for this node: true while it still looks for its cluster. The list then lacks members that may be alive. */
  readonly isJoining?: boolean;
  /** @internal The member as pools see it, if that differs: with its instances, and as before during a restart. */
  readonly inPools?: PluginMember | undefined;
}

/** An instance of a service that a plugin declares. */
export interface PluginServiceOptions extends ServiceOptions {
  /** The plugin's own verdict, if it has one. With "up", `check` must pass too. */
  readonly health?: "starting" | "up" | "down" | undefined;
}

/** The instances of services that a plugin adds to this node. */
export interface PluginServices {
  /**
   * Replaces them all. Resolves to a problem for each, which is empty if the agent has accepted it. They stay while the
   * plugin or the agent restarts, and go when the plugin is disabled or removed.
   */
  set(instances: readonly PluginServiceOptions[]): Promise<readonly string[]>;
}

/** The member list. */
export interface PluginMembers {
  /** Returns this node. */
  self(): PluginMember;
  /** Returns all known members, including this node, sorted by name. */
  list(): readonly PluginMember[];
  /**
   * Calls the listener after every change of the list, but not before `start` has returned. Returns a function that
   * removes it.
   */
  onChange(listener: () => void): () => void;
}

/** The kinds of member events. */
export type PluginMemberEvent = "member-join" | "member-leave" | "member-failed" | "member-update" | "member-reap";

/** A user event that a member sent. */
export interface PluginUserEvent {
  readonly name: string;
  readonly payload: Uint8Array;
  readonly lamportTime: number;
}

/** Events of the cluster. The agent coalesces them, so the member list may already be newer than an event. */
export interface PluginEvents {
  /** Listens to member events. "*" selects every kind. Returns a function that removes the listener. */
  onMembers(
    kind: PluginMemberEvent | "*",
    listener: (members: readonly PluginMember[], kind: PluginMemberEvent) => void,
  ): () => void;
  /** Listens to user events with that name. "*" selects every name. Returns a function that removes the listener. */
  onUser(name: string, listener: (event: PluginUserEvent) => void): () => void;
  /**
   * Sends a user event to every member. `coalesce` defaults to true. Rejects with a SerfError such as
   * USER_EVENT_TOO_LARGE.
   */
  send(name: string, payload?: Uint8Array | string, options?: { readonly coalesce?: boolean }): Promise<void>;
}

/** A query that a member sent. */
export interface PluginQuery {
  readonly name: string;
  readonly payload: Uint8Array;
  /** The name of the node that sent the query. */
  readonly sourceNode: string;
}

/** The receivers and the time limit of a query. */
export interface PluginQueryOptions {
  readonly filterNodes?: readonly string[];
  /** RE2 expressions by tag. */
  readonly filterTags?: Readonly<Record<string, string>>;
  /** The default depends on the size of the cluster. */
  readonly timeoutMs?: number;
}

/** The result of a query. */
export interface PluginQueryResult {
  readonly acks: readonly string[];
  readonly responses: readonly { readonly from: string; readonly payload: Uint8Array }[];
}

/** Sends and answers queries. */
export interface PluginQueries {
  /**
   * Answers queries with that name. Undefined sends no answer, and neither does an error, which is logged. Each name
   * can have one answerer. Returns a function that removes it.
   */
  answer(
    name: string,
    answerer: (query: PluginQuery) => Uint8Array | string | undefined | Promise<Uint8Array | string | undefined>,
  ): () => void;
  /** Sends a query. Resolves when the query has ended. */
  ask(name: string, payload?: Uint8Array | string, options?: PluginQueryOptions): Promise<PluginQueryResult>;
}

/** The tags of this node. */
export interface PluginTags {
  /** Removes tags and then sets others. Resolves when the change has been sent to the cluster. */
  update(set: Readonly<Record<string, string>>, remove?: readonly string[]): Promise<void>;
}

/** The signals that the agent's process passes to plugins. */
export type PluginSignal = "SIGHUP" | "SIGUSR1" | "SIGUSR2";

/** The agent's process. */
export interface PluginAgent {
  /**
   * Leaves the cluster gracefully and ends the agent, which also stops this plugin. Resolves when the leave has been
   * sent to the cluster.
   */
  leave(): Promise<void>;
  /**
   * Listens to signals of the agent's process, which the agent handles as well. Returns a function that removes the
   * listener.
   */
  onSignal(listener: (signal: PluginSignal) => void): () => void;
  /**
   * Returns the address and the key of the agent's RPC server. With `connectSerf` of "serf-ts/client", a plugin can use
   * everything that commands can, such as keys, logs and coordinates.
   */
  rpcAccess(): Promise<RpcAccess>;
}

/** How to connect to an agent's RPC server. */
export interface RpcAccess {
  /** "host:port" or "unix:///path". */
  readonly address: string;
  /** Empty if the agent has no key. */
  readonly authKey: string;
}

/**
 * Writes to the agent's log and to `serf plugin logs NAME`. Limited to 100 lines per second. Further lines are counted
 * and dropped.
 */
export interface PluginLogger {
  /** Details for debugging the plugin. */
  debug(message: string): void;
  /** Information for operators. */
  info(message: string): void;
  /** Problems that operators should check. */
  warn(message: string): void;
  /** Failures. */
  error(message: string): void;
}

/** Timers of the plugin. They are cancelled when the plugin stops. */
export interface PluginScheduler {
  /**
   * Calls `fire` once after the delay, unless the plugin stops first. Returns a function that cancels it. An error
   * fails the plugin.
   */
  after(delayMs: number, fire: () => void | Promise<void>): () => void;
  /**
   * Calls `fire` repeatedly. The interval starts when the previous call has finished. Returns a function that ends it.
   */
  every(intervalMs: number, fire: () => void | Promise<void>): () => void;
  /**
   * Combines many requests for the same work. Each call of the returned function requests it. The work runs when
   * `quietMs` have passed without a call, but at most `waitMaxMs` after the first. It never runs twice at once: a call
   * during the work makes it run again.
   */
  debounce(
    work: () => void | Promise<void>,
    times: { readonly quietMs: number; readonly waitMaxMs: number },
  ): () => void;
}

/** A long-running program. Signals also reach its child processes, which are in the same process group. */
export interface StartedProcess {
  readonly pid: number;
  /** Sends a signal. Default: SIGTERM. */
  kill(signal?: string): void;
  /** Resolves when the program has ended. */
  readonly ended: Promise<{ readonly exitCode: number | null; readonly signal: string | null }>;
}

/**
 * Runs programs for the plugin. The agent starts them, so none of them continues after the plugin has ended, even if
 * the plugin crashes.
 */
export interface PluginProcesses {
  /**
   * Runs a program to its end, without a shell. Resolves for any exit code. Rejects with PROCESS_NOT_STARTED if the
   * program cannot start.
   */
  run(command: readonly [string, ...string[]], options?: RunOptions): Promise<ProcessResult>;
  /**
   * Runs a line by `/bin/sh` or `cmd.exe`, for commands in options. Never insert data of members or events into
   * the line: pass it in `env`.
   */
  shell(line: string, options?: RunOptions): Promise<ProcessResult>;
  /**
   * Starts a long-running program. Its lines go to `onLine`, or by default to the logger. It ends when the plugin
   * stops.
   */
  start(
    command: readonly [string, ...string[]],
    options?: StartOptions & { readonly onLine?: (line: string) => void },
  ): Promise<StartedProcess>;
}

/** Declares a plugin with inferred option types. */
export function definePlugin<const D extends OptionDeclarations>(plugin: Plugin<D>): Plugin<D> {
  return plugin;
}
