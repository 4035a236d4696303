/** The messages of Serf's protocol. Memberlist carries them. Each is a type byte, then a struct in MessagePack. */

import type { Endpoint } from "../base/address.ts";
import { concatBytes } from "../base/bytes.ts";
import { explainRejected, type Rejected, rejected } from "../base/rejected.ts";
import { MsgpackReader } from "../wire/msgpack-reader.ts";
import { boolean, bytes, field, looseText, message, text, u64, type Value } from "../wire/schema.ts";
import { type QueryMessage, type QueryResponse, query, queryResponse, relayHeader } from "./queries/query-messages.ts";

/** The first byte of every message. 2 is a push/pull, and 6 to 8 are the first bytes of payloads of queries. */
const messageTypes = {
  leave: 0,
  join: 1,
  userEvent: 3,
  query: 4,
  queryResponse: 5,
  relay: 9,
} as const;

const leaveIntent = message("leave", {
  lamportTime: field("LTime", u64),
  node: field("Node", text),
  /** Also remove the member from the list. */
  prune: field("Prune", boolean),
});

const joinIntent = message("join", {
  lamportTime: field("LTime", u64),
  node: field("Node", text),
});

const userEvent = message("user-event", {
  lamportTime: field("LTime", u64),
  name: field("Name", looseText),
  payload: field("Payload", bytes),
  coalesce: field("CC", boolean),
});

export type LeaveIntent = Value<typeof leaveIntent>;
export type JoinIntent = Value<typeof joinIntent>;
export type UserEventMessage = Value<typeof userEvent>;

/** A query response for another node. The receiver forwards it unchanged. */
export interface Relay {
  readonly kind: "relay";
  readonly destination: Endpoint;
  readonly destinationName: string;
  readonly message: Uint8Array;
}

/** All messages that arrive by gossip, or directly from a node. */
export type SerfMessage = LeaveIntent | JoinIntent | UserEventMessage | QueryMessage | QueryResponse | Relay;

export function encodeSerfMessage(value: SerfMessage): Uint8Array {
  switch (value.kind) {
    case "leave":
      return leaveIntent.encode(value, messageTypes.leave);
    case "join":
      return joinIntent.encode(value, messageTypes.join);
    case "user-event":
      return userEvent.encode(value, messageTypes.userEvent);
    case "query":
      return query.encode(value, messageTypes.query);
    case "query-response":
      return queryResponse.encode(value, messageTypes.queryResponse);
    case "relay":
      return encodeRelay(value);
  }
}

type Decode = (received: Uint8Array) => SerfMessage | Rejected;

/** The name for the log and the decoder of each message, by type byte. */
const decoders: ReadonlyMap<number, readonly [name: string, decode: Decode]> = new Map<number, [string, Decode]>([
  [messageTypes.leave, ["leave", (received) => leaveIntent.decode(received, 1)]],
  [messageTypes.join, ["join", (received) => joinIntent.decode(received, 1)]],
  [messageTypes.userEvent, ["user event", (received) => userEvent.decode(received, 1)]],
  [messageTypes.query, ["query", (received) => query.decode(received, 1)]],
  [messageTypes.queryResponse, ["query response", (received) => queryResponse.decode(received, 1)]],
  [messageTypes.relay, ["relay", decodeRelay]],
]);

/** Byte fields of the result are views of `received`. */
export function decodeSerfMessage(received: Uint8Array): SerfMessage | Rejected {
  const type = received[0];
  if (type === undefined) return rejected("truncated", "Received message is zero bytes");
  const decoder = decoders.get(type);
  if (decoder === undefined) return rejected("unknown-kind", `Received message of unknown type: ${type}`);
  const [name, decode] = decoder;
  return explainRejected(decode(received), `Error decoding ${name} message`);
}

function decodeRelay(received: Uint8Array): Relay | Rejected {
  const reader = new MsgpackReader(received, 1);
  const { destination, destinationName } = relayHeader.read(reader);
  if (reader.failure !== undefined) return reader.failure;
  if (destination.address === "") return rejected("malformed", "no destination address");
  // The receiver forwards the message under its own key, so a relay must not carry a query from a sender without it.
  if (received[reader.position] !== messageTypes.queryResponse) return rejected("malformed", "no query response");
  const { address, port } = destination;
  return {
    kind: "relay",
    destination: { address, port },
    destinationName,
    message: received.subarray(reader.position),
  };
}

function encodeRelay({ destination, destinationName, message }: Relay): Uint8Array {
  const header = relayHeader.encode({ destination: { ...destination, zone: "" }, destinationName }, messageTypes.relay);
  return concatBytes(header, message);
}
