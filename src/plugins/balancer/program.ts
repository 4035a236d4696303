/** What the common code of load balancers needs of HAProxy and nginx. */

import type { OptionDeclarations } from "../../base/options/options.ts";
import type { CheckedFile } from "../files/checked-file.ts";
import type { Pace } from "../files/file-keeper.ts";
import type { PluginMember } from "../plugin.ts";
import type { FurtherServers, PoolsModel, PoolsOptions } from "./pools.ts";

/** The program keeps its old configuration, although the check accepted the new one. Perhaps a port is in use. */
export class NotApplied extends Error {}

export interface CommonOptions extends PoolsOptions, Pace {
  readonly run: "child" | "service";
  readonly config: string;
  readonly template: string;
  readonly keepSilent: boolean;
}

/** Without `mode` and `owner`, the file keeps its own, and a new file has 0644. */
export interface ConfigRights extends Pick<CheckedFile, "mode" | "owner"> {
  /** Says why the file cannot have the rights that it should have. */
  readonly warning?: string;
}

/** The differences between the plugins for load balancers. */
export interface BalancerKind<O> {
  readonly program: BalancerProgram;
  /** The path of the configuration file. */
  readonly config: string;
  /** Returns the rights that the file needs with this text. */
  rightsFor?(text: string): Promise<ConfigRights>;
  /** The built-in template. */
  readonly template: string;
  readonly declarations: OptionDeclarations;
  model(members: readonly PluginMember[], options: O, further?: FurtherServers): PoolsModel;
  /** Returns the variables of the template besides the pools. With `isShown`, they must not contain secrets. */
  variables(options: O, isShown: boolean, template: string): object | Promise<object>;
  /** Removes the files that only this run needed. */
  remove(): Promise<void>;
}

/** The result of a check. Without `problem` and `isComplete`, the agent lacks the rights to check everything. */
export interface Verdict {
  readonly problem?: string | undefined;
  readonly isComplete?: boolean;
  /** No running program is in sight that could judge the rest. */
  readonly isStopped?: boolean;
}

/** The process of a load balancer: a child of the plugin, or a service that another program manages. */
export interface BalancerProcess {
  readonly isChild: boolean;
  /** Always true for a service, because its manager restarts it. */
  readonly runs: boolean;
  /** Further information for operators. Can be empty. */
  readonly note: string;
  /** Stops a child after its last client has been served. Does nothing for a service. */
  stop(): Promise<void>;
}

/** Decides about the open connections of servers that are out of their pools. */
export interface Departures {
  /** "alive": it has only failed a check, is in maintenance, or has other tags. "failed" also if it is unknown. */
  statusOf(server: string): "alive" | "left" | "failed";
  answers(address: string, port: number): Promise<boolean>;
  /** The port of its agent does not refuse connections. So a member that has left may run again, and not have joined. */
  mayBeBack(server: string): Promise<boolean>;
}

/** A server of the plugin's file in the running program. It counts all workers together, also old ones. */
export interface RunningServer {
  /** The name of its backend or upstream. */
  readonly pool: string;
  /** As `formatEndpoint` writes it. */
  readonly endpoint: string;
  /** See `RouteState`. A server that the program's own check has taken down is still "routed", as it can return. */
  readonly state: "routed" | "doubtful" | "out";
  /** Set if the program's own check keeps new requests from the server. */
  readonly isDown?: boolean;
  /** Set if that check tests this endpoint, and has not failed last. It is "awaited" before its first result, and while it runs. */
  readonly ownCheck?: { readonly result: "passed" | "awaited"; readonly intervalMs: number } | undefined;
  /** See `Route`. */
  readonly checkMs?: number;
  readonly isChecking?: boolean;
  readonly isFixed?: boolean;
  readonly oldConnections?: number;
  /** The requests, WebSockets and TCP connections under way, without idle ones. Absent if they cannot be counted. */
  readonly requests?: number;
}

/** See `ConsumerState`. `why` says what the operator can set. */
export type RunningServers =
  | { readonly kind: "known"; readonly servers: readonly RunningServer[] }
  | { readonly kind: "partial"; readonly servers: readonly RunningServer[]; readonly why: string }
  | { readonly kind: "blind"; readonly why: string }
  | { readonly kind: "stopped" };

/** HAProxy or nginx, run by the plugin or as a service. */
export interface BalancerProgram {
  /** The name in messages, such as "HAProxy". */
  readonly title: string;
  readonly process: BalancerProcess;
  /** Whether several files can serve different hosts at one address. */
  readonly sharesByHost?: true;
  /** The number of servers that get no new clients but still serve old ones. */
  readonly leavingCount?: number;
  /** Checks the whole configuration, with this file in place of the plugin's. */
  check(path: string): Promise<Verdict>;
  /** Returns why the text would take requests away from another part of the configuration. */
  findClash?(text: string): Promise<string | undefined>;
  /**
   * Changes the servers without a reload, or returns why it needs one. `running` is the text that it serves. With
   * `isUrgent`, no reload is possible. Never rejects.
   */
  setServers(text: string, running: string, isUrgent: boolean): Promise<string | undefined>;
  /** Starts the program, or makes it read its file, which has `text`. Rejects with a NotApplied if it refuses. */
  reload(text: string, running: string, why: string): Promise<void>;
  /** Returns why that change would be refused again: see blocked-binds.ts. */
  whyBlocked(text: string, running: string): Promise<string | undefined>;
  /** Returns undefined unless the program is known not to serve the text. Never rejects. */
  whyNotServing(running: string): Promise<string | undefined>;
  /**
   * Asks the running program what it does with these endpoints. `running` is the text that the plugin believes it to
   * serve, which is no proof. `fixed` is that text without any member.
   * Rejects if the program runs, but does not answer.
   */
  findServers?(endpoints: ReadonlySet<string>, running: string, fixed: string): Promise<RunningServers>;
  /** Returns a number that changes with each reload, or undefined. Never rejects. */
  findWorker?(): Promise<number | undefined>;
  /** Whether someone else has started it anew with saved states of servers, which need an update. Never rejects. */
  hasLoadedOldState?(running: string): Promise<boolean>;
  /** Stops new connections to servers immediately. Returns the reason if the next update needs a reload. */
  drain?(servers: readonly string[], running: string): Promise<string | undefined>;
  /** Deletes the leaving servers that have no more clients. Returns the reason if that needs a reload. */
  sweep?(departures: Departures): Promise<string | undefined>;
}
