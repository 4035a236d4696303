/** The part of an agent that its RPC server uses. Rejections have the messages of HashiCorp Serf. */

import type { KeyOperation, KeyReport } from "../../base/cluster/key-report.ts";
import type { MemberFailure } from "../../base/cluster/member-failure.ts";
import type { Coordinate } from "../../coordinate/coordinate.ts";
import type { SuspectedMember } from "../../memberlist/probe/suspicions.ts";
import type { JoinResult } from "../../memberlist/sync/joiner.ts";
import type { CheckView } from "../../rpc/checks.ts";
import type { PluginActionOutput } from "../../rpc/plugin-actions.ts";
import type { AgentMetric, AgentStats } from "../../rpc/views.ts";
import type { SerfEvent } from "../../serf/events/events.ts";
import type { SerfMember, Tags } from "../../serf/members/member.ts";
import type { QueryParams, SentQuery } from "../../serf/queries/open-queries.ts";
import type { QueryListener } from "../../serf/queries/open-query.ts";
import type { MemberRoutes, RouteQuestion } from "../../services/consumers/routes.ts";
import type { Catalog } from "../../services/view/catalog.ts";
import type { LogBuffer } from "../log/log-buffer.ts";
import type { AgentRuns } from "../runs/run-caller.ts";
import type { OwnTags } from "../services/own-tags.ts";

/** The RPC client that asks for an action. */
export interface PluginCaller {
  /** Resolves to undefined for the agent's owner, and otherwise to the reason, such as "it runs as user 1000". */
  whyNotOwner(): Promise<string | undefined>;
  /** Logs that the caller was refused. */
  refused(message: string): void;
}

/** The values of the option `plugin_access`. It decides which clients can choose a command for the agent to run. */
export type PluginAccess = "owner" | "anyone" | "files";

/** Resolves to the reason why the caller lacks the owner's rights, or to undefined if it has them. */
export async function whyRestricted(access: PluginAccess, caller: PluginCaller | undefined) {
  return access === "anyone" ? undefined : caller?.whyNotOwner();
}

/** Returns the message for a client that may not do `what`. */
export function ownerRefusal(what: string, why: string): string {
  return `Only the agent's owner may ${what}. This client is not, because ${why}. Use sudo: run the command on the agent's machine as root or as the agent's user, or set rpc_auth on the agent and pass it with -rpc-auth`;
}

/** The plugins of an agent, as RPC clients use them. `rpc/plugin-actions` defines the actions. */
export interface AgentPlugins {
  /** Rejects if the action is unknown, invalid or refused, or if it fails. Without `caller`, the agent itself asks. */
  perform(action: string, input: unknown, caller?: PluginCaller): Promise<unknown>;
  /** Returns the log of one plugin instance. Throws PLUGIN_UNKNOWN. */
  logs(instance: string): LogBuffer;
  /** Returns one line for each plugin instance, by name. With "public", the lines lack the plugins' own messages. */
  summary(audience?: "public"): Readonly<Record<string, string>>;
}

/** @internal Returns the names of the enabled plugin instances that run the built-in plugin `name`. */
export async function instancesOfPlugin(plugins: AgentPlugins, name: string): Promise<string[]> {
  const listed = (await plugins.perform("list", {})) as PluginActionOutput<"list">;
  return listed.plugins.flatMap((one) =>
    one.plugin === name && one.from === "" && one.state !== "disabled" ? one.instance : [],
  );
}

export interface ServedAgent {
  readonly serf: {
    members(): readonly SerfMember[];
    coordinate(name: string): Coordinate | undefined;
    readonly memberlist: {
      suspects(): readonly SuspectedMember[];
      explainFailure?(name: string, done: (failure: MemberFailure | undefined) => void): void;
    };
  };
  readonly logs: LogBuffer;
  /** @internal */
  readonly catalog?: Catalog;
  /** @internal */
  readonly ownTags?: OwnTags;
  /** @internal */
  readonly pluginAccess?: PluginAccess;
  /** @internal */
  readonly runs?: AgentRuns;
  /** @internal */
  readonly examiner?: AgentExaminer;
  /** @internal */
  askForRoutes?(question: RouteQuestion, names?: readonly string[]): Promise<readonly MemberRoutes[]>;
  /** Also resolves if no address was reached. Then `joined` is 0. */
  join(addresses: readonly string[], options: { readonly replay: boolean }): Promise<JoinResult>;
  /** Leaves the cluster. After it resolves, the agent closes the RPC server and exits with code 0. */
  leave(): Promise<void>;
  forceLeave(name: string, options: { readonly prune: boolean }): Promise<void>;
  userEvent(name: string, payload: Uint8Array, options: { readonly coalesce: boolean }): Promise<void>;
  /** Throws if the query cannot be sent. The listener receives the replies. */
  query(name: string, payload: Uint8Array, params: QueryParams, listener: QueryListener): SentQuery;
  /**
   * Changes the keys of every member, or lists them. Also resolves if a member failed: the report then has a `problem`.
   * `key` is in base64.
   */
  requestKeys(operation: KeyOperation, key: string): Promise<KeyReport>;
  /** Removes tags, then sets others. */
  updateTags(set: Tags, remove: readonly string[]): Promise<void>;
  /** Calls `listener` for events after coalescing. Returns a function that removes it. */
  onEvent(listener: (event: SerfEvent) => void): () => void;
  /** Returns the checks of a member, or for an empty name those of this node. */
  readonly health?: { checks(node: string): Promise<readonly CheckView[]> };
  /** Undefined if the agent runs no plugins, as when it is embedded in a program. */
  readonly plugins?: AgentPlugins | undefined;
  /** Returns the sections "agent", "runtime", "serf", "tags" and "event_handlers". */
  stats(): AgentStats;
  /** Returns the metrics since the start. Empty if the agent does not measure itself. */
  metrics(): readonly AgentMetric[];
}

export interface AgentExaminer {
  /**
   * The results are plain objects here, because the server only writes them as JSON. Their real type would pull its
   * schemas into the package's type declarations. They have the messages of plugins only if the asker `isTrusted`.
   */
  examine(names: readonly string[], isTrusted: boolean): Promise<readonly object[]>;
}
