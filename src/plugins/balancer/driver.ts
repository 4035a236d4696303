/** The interfaces that the plugins for HAProxy and nginx implement for the shared balancer code. */

import type { OptionDeclarations } from "../../base/options/options.ts";
import type { CheckedFile } from "../files/checked-file.ts";
import type { UpdateTiming } from "../files/file-keeper.ts";
import type { PluginMember } from "../plugin.ts";
import type { ExtraServers, PoolsModel, PoolsOptions } from "./pool-model.ts";

/** A reload has left the balancer on its old configuration, although the check passed. Perhaps a port is in use. */
export class ReloadRefused extends Error {}

export interface CommonOptions extends PoolsOptions, UpdateTiming {
  readonly run: "child" | "service";
  readonly config: string;
  readonly template: string;
  readonly keepSilent: boolean;
}

/** Permissions for the configuration file. By default, an existing file keeps its own, and a new file gets 0644. */
export interface ConfigRights extends Pick<CheckedFile, "mode" | "owner"> {
  /** Says why the file cannot have the rights that it should have. */
  readonly warning?: string;
}

/** What the `haproxy` or the `nginx` plugin supplies to the shared `Balancer`. */
export interface BalancerDefinition<O> {
  readonly driver: BalancerDriver;
  /** The path of the configuration file. */
  readonly config: string;
  /** Returns the rights that the file needs with this text. */
  rightsFor?(text: string): Promise<ConfigRights>;
  /** The built-in template. */
  readonly template: string;
  readonly declarations: OptionDeclarations;
  buildModel(members: readonly PluginMember[], options: O, extraServers?: ExtraServers): PoolsModel;
  /**
   * Returns the template's variables other than the pools. `isShown` means that the result is printed for an operator,
   * so secrets must be masked.
   */
  buildVariables(options: O, isShown: boolean, template: string): object | Promise<object>;
  /** Removes the plugin's temporary files when it stops. */
  removeTemporaryFiles(): Promise<void>;
}

/**
 * The result of a configuration check. If neither `problem` nor `isComplete` is set, the check has found no mistake,
 * but could not test everything: the agent may not read a file, such as a private key.
 */
export interface ConfigCheckResult {
  readonly problem?: string | undefined;
  readonly isComplete?: boolean;
  /** Set if the check is incomplete, and the balancer is not running. So no reload can test the rest either. */
  readonly isStopped?: boolean;
}

/** The process of a load balancer: a child of the plugin, or a service that another program manages. */
export interface BalancerProcess {
  readonly isChild: boolean;
  /** Always true for a system service, because the service manager restarts it. */
  readonly isRunning: boolean;
  /** Further information for operators. Can be empty. */
  readonly note: string;
  /** Stops a child after its last client has been served. Does nothing for a service. */
  stop(): Promise<void>;
}

/** The tests that decide whether to close the open connections of a server that has been taken out of its pool. */
export interface LeavingServerChecks {
  /**
   * Returns the status of the server's member, or "failed" if the member is unknown. With "alive", the server is out
   * only because of a failed check, maintenance, or changed tags.
   */
  statusOf(server: string): "alive" | "left" | "failed";
  isReachable(address: string, port: number): Promise<boolean>;
  /**
   * Whether a member that has left may be running again, without having joined yet. False if its agent's port refuses
   * connections.
   */
  mayHaveRestarted(server: string): Promise<boolean>;
}

/** The state of one of the plugin's servers in the running balancer, combined over all workers, including old ones. */
export interface RunningServer {
  /** The name of its backend or upstream. */
  readonly pool: string;
  /** The address and port, in the form of `formatEndpoint`. */
  readonly endpoint: string;
  /**
   * Whether the server gets new requests: see `RouteState`. A server that fails the balancer's own health check still
   * counts as "routed", because it gets requests again as soon as that check passes.
   */
  readonly state: "routed" | "doubtful" | "out";
  /** Set if the balancer's own check keeps new requests from the server. */
  readonly isDown?: boolean;
  /**
   * Set if the balancer's own check tests this endpoint, and its last result is not a failure. The result is "awaited"
   * before the first check has ended, and while a check runs.
   */
  readonly ownCheck?: { readonly result: "passed" | "awaited"; readonly intervalMs: number } | undefined;
  /** Set if the server gets new requests, and has passed the balancer's last check or has no check. Only for HAProxy. */
  readonly isServing?: boolean;
  /** This field and the next three mean the same as in `PoolRoute` of services/consumers/routes.ts. */
  readonly checkMs?: number;
  readonly isChecking?: boolean;
  readonly isFixed?: boolean;
  readonly oldConnections?: number;
  /** The requests, WebSockets and TCP connections under way, without idle ones. Absent if they cannot be counted. */
  readonly requests?: number;
}

/**
 * The result of `findServers`. `why` gives the cause and the operator's remedy.
 * - "known": `servers` is complete.
 * - "partial": some old workers cannot be asked, and may have further servers.
 * - "blind": the balancer cannot be asked at all.
 * - "stopped": the balancer is not running.
 */
export type RunningServers =
  | { readonly kind: "known"; readonly servers: readonly RunningServer[] }
  | { readonly kind: "partial"; readonly servers: readonly RunningServer[]; readonly why: string }
  | { readonly kind: "blind"; readonly why: string; readonly code?: "no-socket" }
  | { readonly kind: "stopped" };

/** Controls HAProxy or nginx, which runs as the plugin's child process or as a system service. */
export interface BalancerDriver {
  /** The name in messages, such as "HAProxy". */
  readonly title: string;
  readonly process: BalancerProcess;
  /** Whether several plugin instances can listen at one address, if each serves other host names. */
  readonly sharesByHost?: true;
  /** The number of servers that get no new clients but still serve old ones. */
  readonly leavingCount?: number;
  /** Checks the whole configuration, with this file in place of the plugin's. */
  check(path: string): Promise<ConfigCheckResult>;
  /** Returns a message if the text would take requests away from another part of the configuration. */
  findClash?(text: string): Promise<string | undefined>;
  /**
   * Changes the servers to those of `text` without a reload, or returns why a reload is needed. `running` is the text
   * that the balancer has loaded. `isUrgent` means that writing or reloading the file has failed, so this call is the
   * only way left to change the servers. Never rejects.
   */
  setServers(text: string, running: string, isUrgent: boolean): Promise<string | undefined>;
  /** Starts or reloads the balancer, whose file contains `text`. Rejects with ReloadRefused if the balancer refuses. */
  reload(text: string, running: string, why: string): Promise<void>;
  /** Returns why a reload with `text` would be refused again, because an address is blocked. See blocked-binds.ts. */
  whyBlocked(text: string, running: string): Promise<string | undefined>;
  /** Returns the reason if the balancer is known not to serve the text `running`, or else undefined. Never rejects. */
  whyNotServing(running: string): Promise<string | undefined>;
  /**
   * Asks the running balancer whether it routes to these endpoints. `running` is the text that the plugin believes the
   * balancer has loaded. `fixed` is the same template rendered without members, which leaves the hard-coded servers.
   * Rejects if the balancer runs, but does not answer.
   */
  findServers?(endpoints: ReadonlySet<string>, running: string, fixed: string): Promise<RunningServers>;
  /** Returns the process ID of the current worker, which changes with each reload, or undefined. Never rejects. */
  findWorker?(): Promise<number | undefined>;
  /**
   * Whether someone else has restarted or reloaded HAProxy with `load-server-state-from-file`. The states in that file
   * can be out of date, for example a drain that has ended, so the plugin must update the servers. Never rejects.
   */
  hasLoadedOldState?(running: string): Promise<boolean>;
  /** Stops new connections to servers immediately. Returns the reason if the next update needs a reload. */
  drain?(servers: readonly string[], running: string): Promise<string | undefined>;
  /** Deletes the leaving servers that have no more clients. Returns the reason if that needs a reload. */
  deleteDrainedServers?(departures: LeavingServerChecks): Promise<string | undefined>;
}
