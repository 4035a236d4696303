/** The messages of queries on the wire: the query with its filters, the response, and the header for relaying. */

import { ip } from "../../wire/ip-schema.ts";
import {
  bytes,
  field,
  i64,
  list,
  looseText,
  map,
  message,
  nullable,
  struct,
  text,
  u8,
  u16,
  u32,
  u64,
  type Value,
} from "../../wire/schema.ts";

/** Bits of `flags`, of queries and of their answers. */
export const queryFlags = {
  /** A query with this bit requests acks. A response with it is an ack. */
  ack: 1,
  /** Asks the receivers not to pass the query on. */
  noBroadcast: 2,
} as const;

/** The limit on the timeout of a query, sent or received. */
export const queryTimeoutMsMax = 24 * 3600 * 1000;
/** The wire has the timeout in nanoseconds. */
export const nanosecondsPerMs = 1_000_000;

/** A query has one filter for names, and one for each tag. */
const filtersMax = 1_024;

export const query = message("query", {
  lamportTime: field("LTime", u64),
  id: field("ID", u32),
  /** The address for responses. */
  address: field("Addr", ip),
  port: field("Port", u16),
  sourceNode: field("SourceNode", text),
  /** All must match. Nil selects all members. See query-filter. */
  filters: field("Filters", nullable(list(bytes, filtersMax))),
  flags: field("Flags", u32),
  /** The number of other members that relay a copy of each response. */
  relayFactor: field("RelayFactor", u8),
  timeoutNs: field("Timeout", i64),
  name: field("Name", looseText),
  payload: field("Payload", bytes),
});

export const queryResponse = message("query-response", {
  lamportTime: field("LTime", u64),
  id: field("ID", u32),
  from: field("From", text),
  flags: field("Flags", u32),
  payload: field("Payload", bytes),
});

/** The header of a message that another member forwards. */
export const relayHeader = struct({
  destination: field(
    "DestAddr",
    struct({ address: field("IP", ip), port: field("Port", u16), zone: field("Zone", looseText) }),
  ),
  destinationName: field("DestName", text),
});

/** The first byte of a filter. */
export const filterTypes = { nodes: 0, tag: 1 } as const;
export const nodeFilter = list(text);
export const tagFilter = struct({ tag: field("Tag", text), expression: field("Expr", looseText) });

/** The answer to a vote on a name: the member that the answering node lists under that name, or nil. */
export const conflictingMember = nullable(
  struct({
    name: field("Name", text),
    address: field("Addr", ip),
    port: field("Port", u16),
    tags: field("Tags", map(looseText)),
    status: field("Status", u8),
    protocolMin: field("ProtocolMin", u8),
    protocolMax: field("ProtocolMax", u8),
    protocolCurrent: field("ProtocolCur", u8),
    delegateMin: field("DelegateMin", u8),
    delegateMax: field("DelegateMax", u8),
    delegateCurrent: field("DelegateCur", u8),
  }),
);

export type QueryMessage = Value<typeof query>;
export type QueryResponse = Value<typeof queryResponse>;
