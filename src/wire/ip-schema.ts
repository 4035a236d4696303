import { bytesToIp, ipToBytes } from "../base/address.ts";
import { readUint32, viewBytes } from "../base/bytes.ts";
import type { AddressForm } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";
import { Schema } from "./schema.ts";

/**
 * An IP literal as 4 or 16 bytes. IPv4 is written with 4 bytes and read from either form. An empty string means no
 * address.
 */
class IpSchema extends Schema<string> {
  readonly zero = "";
  private readonly latestTexts = new Array<string>(cacheSlots).fill("");
  private readonly latestKeys = new Uint32Array(cacheSlots);

  read(reader: MsgpackReader): string {
    const length = reader.takeRaw();
    if (length === 0) return "";
    const start = reader.position - length;
    if (length === 4) return this.readIpv4(reader.bytes, start);
    const address = bytesToIp(viewBytes(reader.bytes, start, reader.position));
    if (address !== undefined) return address;
    reader.fail("malformed", `an address of ${length} bytes`);
    return "";
  }

  write(writer: MsgpackWriter, value: string): void {
    const bytes = value === "" ? undefined : ipToBytes(value);
    if (bytes === undefined) writer.nil();
    else writer.raw(bytes);
  }

  /**
   * Caches the strings of IPv4 addresses, because the same addresses recur. The cache slot depends mainly on an
   * address's last bytes, which differ most within a cluster.
   */
  private readIpv4(bytes: Uint8Array, start: number): string {
    const key = readUint32(bytes, start);
    const slot = (key ^ (key >>> 16)) & (cacheSlots - 1);
    if (this.latestKeys[slot] !== key || this.latestTexts[slot] === "") {
      this.latestKeys[slot] = key;
      this.latestTexts[slot] = bytesToIp(viewBytes(bytes, start, start + 4))!;
    }
    return this.latestTexts[slot]!;
  }
}

const cacheSlots = 1024;

export const ip: Schema<string> = new IpSchema();

const longPrefix = "::ffff:";

/**
 * Like `ip`, but an IPv4 address that has 16 bytes on the wire is represented as "::ffff:a.b.c.d". Use it only inside
 * `keepingAddressForm`, which removes that prefix.
 */
class IpAsSentSchema extends IpSchema {
  override read(reader: MsgpackReader): string {
    const start = reader.position;
    const address = super.read(reader);
    return reader.position - start > 16 && address !== "" && !address.includes(":") ? longPrefix + address : address;
  }

  override write(writer: MsgpackWriter, value: string): void {
    const short = value.startsWith(longPrefix) ? ipToBytes(value.slice(longPrefix.length)) : undefined;
    if (short?.length === 4) writer.raw(Uint8Array.of(...new Uint8Array(10), 0xff, 0xff, ...short));
    else super.write(writer, value);
  }
}

export const ipAsSent: Schema<string> = new IpAsSentSchema();

type WithAddress = { readonly address: string };

class AddressFormSchema<T extends WithAddress> extends Schema<T & AddressForm> {
  readonly zero: T;
  private readonly inner: Schema<T>;

  constructor(inner: Schema<T>) {
    super();
    this.inner = inner;
    this.zero = inner.zero;
  }

  read(reader: MsgpackReader): T & AddressForm {
    const value = this.inner.read(reader);
    if (!value.address.startsWith(longPrefix) || !value.address.includes(".")) return value;
    return { ...value, address: value.address.slice(longPrefix.length), isAddressLong: true };
  }

  write(writer: MsgpackWriter, value: T & AddressForm): void {
    const isLong = value.isAddressLong === true && !value.address.includes(":");
    this.inner.write(writer, isLong ? { ...value, address: longPrefix + value.address } : value);
  }
}

/**
 * Wraps the schema of a struct whose `address` field uses `ipAsSent`. An IPv4 address is then always decoded as
 * "a.b.c.d". `isAddressLong` records that it arrived as 16 bytes, so that it is encoded as 16 bytes again.
 */
export function keepingAddressForm<T extends WithAddress>(inner: Schema<T>): Schema<T & AddressForm> {
  return new AddressFormSchema(inner);
}
