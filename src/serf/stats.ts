import { formatEndpoint } from "../base/address.ts";
import type { Memberlist } from "../memberlist/memberlist.ts";
import type { Broadcasts } from "./broadcasts.ts";
import type { ExchangedState } from "./push-pull-state.ts";

/** The modules of a node, for statistics and checks. */
export interface SerfInside extends ExchangedState {
  readonly broadcasts: Broadcasts;
  readonly memberlist: Pick<Memberlist, "healthScore" | "names">;
  readonly encrypted: boolean;
  readonly coordinates: { readonly resetCount: number } | undefined;
}

/** Statistics as strings, under HashiCorp Serf's keys. */
export function collectStats(source: SerfInside): Readonly<Record<string, string>> {
  const { membership, events, queries, broadcasts, memberlist, encrypted, coordinates } = source;
  const { holder } = memberlist.names.own;
  const stats = {
    members: membership.size,
    failed: membership.withStatus("failed").length,
    left: membership.withStatus("left").length,
    health_score: memberlist.healthScore,
    member_time: membership.clock.time,
    event_time: events.clock.time,
    query_time: queries.clock.time,
    intent_queue: broadcasts.intents.length,
    event_queue: broadcasts.events.length,
    query_queue: broadcasts.queries.length,
    encrypted,
    ...(holder && { name_held_by: formatEndpoint(holder) }),
    ...(coordinates === undefined ? {} : { coordinate_resets: coordinates.resetCount }),
  };
  return Object.fromEntries(Object.entries(stats).map(([key, value]) => [key, String(value)]));
}
