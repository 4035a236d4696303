/** The part of the agent's API that the plugin host uses. */

import type { PluginMember } from "../plugins/plugin.ts";
import type { SerfEvent } from "../serf/events/events.ts";
import type { SerfMember, Tags } from "../serf/members/member.ts";
import type { QueryParams, SentQuery } from "../serf/queries/open-queries.ts";
import type { QueryListener } from "../serf/queries/open-query.ts";
import type { Serf } from "../serf/serf.ts";
import type { SurveyAnswer } from "../services/consumers/balancer-states.ts";
import type { AnnouncedBalancer } from "../services/consumers/balancer-tag.ts";
import type { RouteQuestion } from "../services/consumers/routes.ts";
import { hasPort } from "../services/instances.ts";
import type { Catalog, CatalogMember } from "../services/view/catalog.ts";

export interface HostedAgent {
  readonly serf: {
    readonly state: Serf["state"];
    readonly localMember: SerfMember;
    members(): readonly SerfMember[];
    readonly joining: { readonly isSeekingCluster: boolean; watch(listener: () => void): () => void };
    readonly membership: { member(name: string): SerfMember | undefined };
  };
  /** The catalog reports each change of a member at once. `onEvent` is slower, because events are coalesced. */
  readonly catalog: Pick<Catalog, "onChange" | "inPools" | "describe" | "keepListsCurrent" | "whenComplete" | "isKept">;
  onEvent(listener: (event: SerfEvent) => void): () => void;
  userEvent(name: string, payload: Uint8Array, options: { readonly coalesce: boolean }): Promise<void>;
  query(name: string, payload: Uint8Array, params: QueryParams, listener: QueryListener): SentQuery;
  updateTagsForPlugin(set: Tags, remove: readonly string[]): Promise<void>;
  announceBalancer(instance: string, balancer: AnnouncedBalancer | undefined): void;
  askForRoutes(question: RouteQuestion, names: readonly string[]): Promise<readonly SurveyAnswer[]>;
  leave(): Promise<void>;
}

/** Converts a member to plain data for another thread. Returns undefined for a node that is not yet a member. */
export function toPluginMember(member: CatalogMember): PluginMember | undefined {
  const { name, address, port, status, tags, outdated, isAwaited } = member;
  const instances = member.instances?.filter(hasPort);
  const known = {
    ...(instances && { instances }),
    ...(outdated !== undefined && { outdated }),
    ...(isAwaited && { isAwaited }),
  };
  return status === "none" ? undefined : { name, address, port, status, tags, ...known };
}
