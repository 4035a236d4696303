/** The context that a plugin gets at its start. */

import type { SurveyAnswer } from "../../services/consumers/balancer-states.ts";
import type { AnnouncedBalancer } from "../../services/consumers/balancer-tag.ts";
import type { RouteQuestion } from "../../services/consumers/routes.ts";
import type { PoolFunctions } from "./balancing.ts";
import type {
  PluginEvents,
  PluginMember,
  PluginMembers,
  PluginQueries,
  PluginServices,
  PluginTags,
} from "./cluster.ts";
import type { PluginAgent, PluginLogger, PluginProcesses, PluginScheduler } from "./machine.ts";

/**
 * @internal Why a plugin starts.
 *
 * - "change": an operator has changed its options. If the start fails, the agent restores the old options.
 * - "addition": an operator has installed or enabled it, and it has not run yet.
 * - "restart": nobody waits for the result. The agent has started, or the running plugin has failed.
 */
export type StartCause = "change" | "addition" | "restart";

/**
 * @internal Whether a load balancer runs with the plugin's current options, runs with its former options, or does not
 * serve the plugin's pools at all. With "none", the plugin is listed as "waiting".
 */
export type Serving = "current" | "former" | "none";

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
  /** The name of this plugin instance: the plugin's name, or the name given by `-as`. */
  readonly instance: string;
  readonly options: O;
  readonly members: PluginMembers;
  readonly events: PluginEvents;
  readonly queries: PluginQueries;
  readonly tags: PluginTags;
  /** Adds instances of services to this node. */
  readonly services: PluginServices;
  readonly agent: PluginAgent;
  readonly logger: PluginLogger;
  /**
   * Returns the data folder of this plugin instance, which survives restarts. The first call creates the folder.
   * Rejects with NOT_SUPPORTED if the agent has no plugin directory.
   */
  dataDirectory(): Promise<string>;
  readonly scheduler: PluginScheduler;
  readonly processes: PluginProcesses;
  /** @internal For the built-in plugins that keep pools. */
  readonly pools: PoolFunctions & {
    readonly cause: StartCause;
    /** Opens a TCP connection, and closes it. Never rejects. */
    connect(address: string, port: number, timeoutMs: number): Promise<"accepted" | "refused" | "silent">;
    /** Whether a balancer's `listen` accepts connections at an address of this machine. Always false on a bench. */
    listensHere(listen: string): Promise<boolean>;
    /**
     * Makes the agent fetch the other members' lists of service instances, as long as the plugin runs. Resolves when
     * `members` includes these lists.
     */
    readInstances(): Promise<void>;
    /** Returns members as `serf services` sees them, but only those that this node's pools see differently. */
    describeMembers(): Promise<readonly PluginMember[]>;
    /** Asks the consumers on the named members for their routes. */
    askForRoutes(question: RouteQuestion, names: readonly string[]): Promise<readonly SurveyAnswer[]>;
    /**
     * Reports the failed members that the plugin keeps in its pools, and their endpoints. Listings, `serf doctor` and
     * the metrics show them.
     */
    reportKept(names: readonly string[], endpoints: readonly string[]): void;
    /** Reports whether a load balancer serves the pools of this plugin instance. */
    reportServing(serving: Serving): void;
    /** Announces this plugin's balancer to the cluster, as a balancer can keep routing while its agent is down. */
    announce(balancer: AnnouncedBalancer | undefined): void;
    /** Returns the instances of the same plugin that take precedence over this one for a file or an address. */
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
  /** Reports that the plugin has failed. The plugin instance stops and is started again after a delay. */
  fail(error: unknown): void;
  /** Returns the functions of another plugin, which must be in `buildsOn`. */
  use<A extends PluginApi>(name: string): RemoteApi<A>;
}
