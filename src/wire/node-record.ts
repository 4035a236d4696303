/** The record of one node in a push/pull. */

import { ip, keepingAddressForm, longIp } from "./ip-schema.ts";
import { type NodeState, type NodeStateRecord, nodeStates } from "./messages.ts";
import { MsgpackReader } from "./msgpack-reader.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";
import { bytes, encodeKey, field, Schema, struct, text, u16, u32, type Value } from "./schema.ts";
import { versionVector } from "./versions.ts";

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

/** Defines the format of a record. It reads keys in any order, and skips unknown ones. */
export const generalRecordSchema = keepingAddressForm((address) =>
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

type DecodedRecord = Value<typeof generalRecordSchema>;

/** The head of a map with seven entries, and its first key. */
const headAndAddressKey = Uint8Array.of(0x87, ...encodeKey("Addr"));
const incarnationKey = encodeKey("Incarnation");
const metaKey = encodeKey("Meta");
const nameKey = encodeKey("Name");
const portKey = encodeKey("Port");
const stateKey = encodeKey("State");
const versionsKey = encodeKey("Vsn");

/**
 * The fast path of `generalRecordSchema`, with the same results. A push/pull has a record for each member, and V8
 * cannot optimize the code of `struct` for records, because all messages share that code.
 */
class DirectRecordSchema extends Schema<DecodedRecord> {
  readonly zero = generalRecordSchema.zero;

  read(reader: MsgpackReader): DecodedRecord {
    const { position, failure } = reader;
    const record = this.readUsualForm(reader);
    if (record !== undefined && reader.failure === undefined) return record;
    // The general schema reads the record again, and decides whether it is invalid.
    reader.position = position;
    reader.failure = failure;
    return generalRecordSchema.read(reader);
  }

  write(writer: MsgpackWriter, record: NodeStateRecord): void {
    writer.append(headAndAddressKey);
    (record.isAddressLong ? longIp : ip).write(writer, record.address);
    writer.append(incarnationKey);
    writer.integer(record.incarnation);
    writer.append(metaKey);
    writer.raw(record.meta);
    writer.append(nameKey);
    writer.text(record.name);
    writer.append(portKey);
    writer.integer(record.port);
    writer.append(stateKey);
    writer.integer(nodeStates.indexOf(record.state));
    writer.append(versionsKey);
    versionVector.write(writer, record.versions);
  }

  /** Reads a record that has exactly the known keys in sorted order, as serf-ts and HashiCorp Serf write them. */
  private readUsualForm(reader: MsgpackReader): DecodedRecord | undefined {
    if (!reader.take(headAndAddressKey)) return undefined;
    const address = longIp.read(reader);
    if (!reader.take(incarnationKey)) return undefined;
    const incarnation = u32.read(reader);
    if (!reader.take(metaKey)) return undefined;
    const meta = reader.raw();
    if (!reader.take(nameKey)) return undefined;
    const name = reader.strictText();
    if (!reader.take(portKey)) return undefined;
    const port = u16.read(reader);
    if (!reader.take(stateKey)) return undefined;
    const state = nodeStates[reader.integer()];
    if (!reader.take(versionsKey)) return undefined;
    const versions = versionVector.read(reader);
    const record: DecodedRecord & { isAddressLong?: true } = {
      name,
      address,
      port,
      meta,
      versions,
      state,
      incarnation,
    };
    if (longIp.wasLong) record.isAddressLong = true;
    return record;
  }
}

export const nodeRecordSchema: Schema<DecodedRecord> = new DirectRecordSchema();

/** False if the record must be ignored. One invalid record does not affect the others. */
export function isUsableRecord(record: DecodedRecord): record is NodeStateRecord {
  return record.name !== "" && record.address !== "" && record.state !== undefined;
}
