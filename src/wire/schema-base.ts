import type { Rejected } from "../base/rejected.ts";
import { MsgpackReader } from "./msgpack-reader.ts";
import { MsgpackWriter } from "./msgpack-writer.ts";

/** Defines how a value of type T is read and written. Schemas are immutable and shared. */
export abstract class Schema<T> {
  /** The value that a missing field decodes to. */
  abstract readonly zero: T;
  /** Always returns a value, even for invalid bytes. The caller checks `reader.failure` at the end. */
  abstract read(reader: MsgpackReader): T;
  abstract write(writer: MsgpackWriter, value: T): void;

  /** True if an optional field with this value is omitted. */
  isZero(value: T): boolean {
    return value === this.zero;
  }

  /**
   * Decodes the value that starts at `offset`. Like HashiCorp Serf, it ignores bytes after the value. Byte fields of
   * the result are views of `bytes`, so copy them for long-term storage.
   */
  decode(bytes: Uint8Array, offset = 0): T | Rejected {
    const reader = new MsgpackReader(bytes, offset);
    const value = this.read(reader);
    return reader.failure ?? value;
  }

  /** Encodes the value. If `messageType` is given, that byte comes first. */
  encode(value: T, messageType?: number): Uint8Array {
    if (messageType !== undefined) scratch.byte(messageType);
    this.write(scratch, value);
    return scratch.finish();
  }
}

/** The type of a schema's values. */
export type Value<S> = S extends Schema<infer T> ? T : never;

/** All calls of `encode` share this writer. This is safe because encoding is synchronous and never nested. */
const scratch = new MsgpackWriter();
