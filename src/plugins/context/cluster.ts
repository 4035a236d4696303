/** The parts of a plugin's context that read and change the cluster: members, instances, events, queries and tags. */

import type { KnownInstances, ServiceOptions } from "../../base/cluster/service-instance.ts";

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
  /**
   * @internal If set, pools are built from this copy of the member, which includes the member's instances.
   * While the member's agent restarts, the copy shows the state from before the restart.
   */
  readonly inPools?: PluginMember | undefined;
}

/** An instance of a service that a plugin declares. */
export interface PluginServiceOptions extends ServiceOptions {
  /**
   * The instance's health, if the plugin knows it. With "up", `check` must pass too. If `health` is set, `port` can be
   * 0 for an instance without a port.
   */
  readonly health?: "starting" | "up" | "down" | undefined;
  /**
   * @internal For a renamed instance: its ID in the previous call of `set`. The instance keeps its health, maintenance
   * and version.
   */
  readonly formerId?: string | undefined;
}

/** The instances of services that a plugin adds to this node. */
export interface PluginServices {
  /**
   * Replaces all instances that this plugin has added. Resolves to one string for each instance: why the agent has
   * refused it, or "" if it was accepted. The instances stay while the plugin or the agent restarts. They are removed
   * when the plugin is disabled or removed.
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
   * removes the listener.
   */
  onChange(listener: () => void): () => void;
  /** @internal For the listeners of `onChange`: the changed members. Undefined if any were added or removed. */
  readonly replaced?: readonly (readonly [before: PluginMember, after: PluginMember])[] | undefined;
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
   * Sends a user event to every member. With `coalesce: true`, members may report only the last of several events with
   * this name. Rejects with a SerfError such as USER_EVENT_TOO_LARGE.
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
   * Answers queries with that name. If `answerer` returns undefined or throws, no answer is sent. An error is logged.
   * Each name can have one answerer. Returns a function that removes the answerer.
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
