/** Encodes members, keys and events for the RPC protocol. The keys have the order that HashiCorp Serf uses. */

import { createHash } from "node:crypto";
import type { KeyReport } from "../../base/cluster/key-report.ts";
import { unreachable } from "../../base/errors.ts";
import type { Coordinate } from "../../coordinate/coordinate.ts";
import type { SuspectedMember } from "../../memberlist/probe/suspicions.ts";
import type { AgentMember } from "../../rpc/agent-member.ts";
import type { Body, MemberRecord } from "../../rpc/commands.ts";
import { uint64 } from "../../rpc/framing.ts";
import { type AgentMetric, encodeCoordinate, encodeMember } from "../../rpc/views.ts";
import type { QueryEvent, SerfEvent } from "../../serf/events/events.ts";
import { encodeMemberList } from "./member-list-frame.ts";

/**
 * Encodes only the members that have changed since the last list, because clients request it repeatedly. `Serf` returns
 * the same object for an unchanged member, so comparing the objects is enough.
 */
export class MemberListEncoder {
  /** Each kind has its own last list. Otherwise one client's filter would displace the whole list that another polls. */
  private readonly latest = { whole: encodeMemberList([]), filtered: encodeMemberList([]) };

  encode(
    members: readonly AgentMember[],
    suspects: readonly SuspectedMember[],
    kind: "whole" | "filtered" = "whole",
  ): Uint8Array {
    const listed = addSuspicions(members, suspects);
    const known = this.latest[kind].members;
    if (listed.length !== known.length || listed.some((member, i) => member !== known[i]))
      this.latest[kind] = encodeMemberList([...listed], this.latest[kind]);
    return this.latest[kind].bytes;
  }
}

export function membersBody(members: readonly AgentMember[], suspects: readonly SuspectedMember[] = []) {
  return { Members: addSuspicions(members, suspects).map(encodeMember) };
}

function addSuspicions(members: readonly AgentMember[], suspects: readonly SuspectedMember[]): readonly AgentMember[] {
  if (suspects.length === 0) return members;
  const suspicions = new Map(suspects.map(({ name, sinceMs, accusers }) => [name, { sinceMs, accusers }]));
  return members.map((member) => {
    const suspicion = suspicions.get(member.name);
    return suspicion === undefined ? member : { ...member, suspicion };
  });
}

/**
 * Returns a digest for each member, and the records of only those members whose digest the client does not know. A
 * digest covers the whole record, so it misses no change.
 */
export function changedMembersBody(records: readonly MemberRecord[], known: ReadonlySet<string>): Body {
  const Digests = records.map((one) => createHash("sha256").update(JSON.stringify(one)).digest("base64").slice(0, 16));
  return { Digests, Members: records.filter((_, index) => !known.has(Digests[index]!)) };
}

export function metricsBody(metrics: readonly AgentMetric[]): Body {
  return {
    Metrics: metrics.map(({ count, kind, name, value }) => ({ Count: count, Kind: kind, Name: name, Value: value })),
  };
}

const noCoordinate: Body = { Adjustment: 0, Error: 0, Height: 0, Vec: null };

export function coordinateBody(coordinate: Coordinate | undefined): Body {
  const found = coordinate !== undefined;
  return { Coord: found ? encodeCoordinate(coordinate) : noCoordinate, Ok: found };
}

/** `lists` is true for a listing of keys. After a change of keys, `Keys` is nil. */
export function keyReportBody(
  { messages, keys, primaryKeys, errorCount, nodeCount, responseCount, unsaved }: KeyReport,
  lists: boolean,
): Body {
  return {
    Keys: lists ? Object.fromEntries(keys) : null,
    Messages: Object.fromEntries(messages),
    NumErr: errorCount,
    NumNodes: nodeCount,
    NumResp: responseCount,
    ...(lists && { PrimaryKeys: Object.fromEntries(primaryKeys) }),
    ...(unsaved && { Unsaved: [...unsaved] }),
  };
}

/** `registerQuery` gives a query the number by which the client can answer it. */
export function eventBody(event: SerfEvent, registerQuery: (query: QueryEvent) => number): Body {
  switch (event.kind) {
    case "member-join":
    case "member-leave":
    case "member-failed":
    case "member-update":
    case "member-reap":
      return { Event: event.kind, ...membersBody(event.members) };
    case "user":
      return {
        Coalesce: event.coalesce,
        Event: event.kind,
        LTime: uint64(event.lamportTime),
        Name: event.name,
        Payload: payloadOf(event),
      };
    case "query":
      return {
        Event: event.kind,
        ID: uint64(registerQuery(event)),
        LTime: uint64(event.lamportTime),
        Name: event.name,
        Payload: payloadOf(event),
      };
    default:
      return unreachable(event);
  }
}

/** HashiCorp Serf sends nil for an event without a payload, not empty bytes. */
function payloadOf({ payload }: { readonly payload: Uint8Array }): Uint8Array | null {
  return payload.length === 0 ? null : payload;
}
