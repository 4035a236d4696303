/** A push/pull on a stream: a header with counts, one record for each node, and the user state as plain bytes. */

import { type Rejected, rejected } from "../base/rejected.ts";
import { keepingAddressForm } from "./ip-schema.ts";
import { exchangedNodesMax, userStateBytesMax } from "./limits.ts";
import { messageTypes, type NodeState, type NodeStateRecord, nodeStates, type StateExchange } from "./messages.ts";
import { MsgpackReader } from "./msgpack-reader.ts";
import { MsgpackWriter } from "./msgpack-writer.ts";
import { boolean, bytes, field, i64, Schema, struct, text, u16, u32 } from "./schema.ts";
import { versionVector } from "./versions.ts";

export interface StateHeader {
  readonly nodes: number;
  readonly userStateBytes: number;
  readonly join: boolean;
}

/** HashiCorp Serf writes the lengths as signed integers. `checkStateHeader` rejects negative lengths. */
export const stateHeaderSchema: Schema<StateHeader> = struct({
  nodes: field("Nodes", i64),
  userStateBytes: field("UserStateLen", i64),
  join: field("Join", boolean),
});

export function checkStateHeader(header: StateHeader): Rejected | undefined {
  const { nodes, userStateBytes } = header;
  if (nodes < 0 || nodes > exchangedNodesMax) return rejected("too-large", `a state of ${nodes} nodes`);
  if (userStateBytes < 0 || userStateBytes > userStateBytesMax)
    return rejected("too-large", `a user state of ${userStateBytes} bytes`);
  return undefined;
}

/**
 * Reads an unknown node state, which a newer peer may send, as undefined. Like HashiCorp Serf, the decoder ignores the
 * record of such a node.
 */
class NodeStateSchema extends Schema<NodeState | undefined> {
  readonly zero = nodeStates[0];

  read(reader: MsgpackReader): NodeState | undefined {
    return nodeStates[reader.integer()];
  }

  write(writer: MsgpackWriter, value: NodeState): void {
    writer.integer(nodeStates.indexOf(value));
  }
}

/** Reads a malformed string or bytes as the zero value, so that the rest of the message is still accepted. */
class ZeroIfMalformed<T> extends Schema<T> {
  readonly zero: T;
  private readonly inner: Schema<T>;

  constructor(inner: Schema<T>) {
    super();
    this.inner = inner;
    this.zero = inner.zero;
  }

  read(reader: MsgpackReader): T {
    const start = reader.position;
    reader.takeRaw();
    const value = new MsgpackReader(reader.bytes, start, reader.position);
    const read = this.inner.read(value);
    return value.failure === undefined ? read : this.zero;
  }

  write(writer: MsgpackWriter, value: T): void {
    this.inner.write(writer, value);
  }
}

export const nodeRecordSchema = keepingAddressForm((address) =>
  struct({
    name: field("Name", new ZeroIfMalformed(text)),
    address: field("Addr", new ZeroIfMalformed(address)),
    port: field("Port", u16),
    meta: field("Meta", bytes),
    incarnation: field("Incarnation", u32),
    state: field("State", new NodeStateSchema()),
    versions: field("Vsn", versionVector),
  }),
);

/** False if the record must be ignored. One invalid record does not affect the others. */
export function isUsableRecord(record: ReturnType<typeof nodeRecordSchema.read>): record is NodeStateRecord {
  return record.name !== "" && record.address !== "" && record.state !== undefined;
}

/** Encodes a whole push/pull message with its type byte. Compression, encryption and the label are added later. */
export function encodeStateExchange(exchange: Omit<StateExchange, "kind">): Uint8Array {
  const { nodes, userState, join } = exchange;
  const writer = new MsgpackWriter(64 + 128 * nodes.length + userState.length);
  writer.byte(messageTypes.pushPull);
  stateHeaderSchema.write(writer, { nodes: nodes.length, userStateBytes: userState.length, join });
  for (const node of nodes) nodeRecordSchema.write(writer, node);
  writer.append(userState);
  return writer.finish();
}

export interface UserMessageHeader {
  readonly bytes: number;
}

export const userMessageHeaderSchema: Schema<UserMessageHeader> = struct({
  bytes: field("UserMsgLen", i64),
});
