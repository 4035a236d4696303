/** Writes answers, record by record and up to a maximum length. Repeated names become pointers (RFC 1035, 4.1.4). */

import { type Answer, encode } from "dns-packet";
import { type Labels, wireKeyOf } from "./names.ts";
import { classIn, type Edns, type Header, headerBytes, type Question, type Rcode, rcodes, types } from "./request.ts";

/** The record types of answers, with their data as `dns-packet` describes it. */
type DataOf<A, T extends string> = A extends { type: infer Types; data: infer D }
  ? T extends Types
    ? D
    : never
  : never;
export type Described = {
  [T in "A" | "AAAA" | "NS" | "PTR" | "SRV" | "TXT" | "SOA" | "HINFO"]: {
    readonly type: T;
    readonly data: DataOf<Answer, T>;
  };
}["A" | "AAAA" | "NS" | "PTR" | "SRV" | "TXT" | "SOA" | "HINFO"];

/** The part of a record that is the same for every client. */
export interface RecordData {
  readonly type: number;
  readonly bytes: Uint8Array;
  /** Equal for equal bytes. */
  readonly key: string;
  readonly described: Described;
  /** The name at the end of the data, if there is one. */
  readonly name?: { readonly labels: Labels; readonly start: number };
}

export type Section = "answer" | "authority" | "additional";

interface Flags {
  readonly rcode: Rcode;
  readonly isAuthoritative?: boolean;
  readonly isTruncated?: boolean;
  readonly recursionAvailable?: boolean;
}

/** The bytes for type, class, TTL and data length. */
const fixedBytes = 10;
const optBytes = 11;
/** The highest offset that fits into the 14 bits of a pointer. */
const pointerMax = 0x3fff;
/** The maximum length of UDP messages that this server announces. */
const ownUdpBytesMax = 1_232;

/** The offset of the name at the end of the data, by record type. */
const nameStarts: Readonly<Partial<Record<number, number>>> = { [types.NS]: 0, [types.PTR]: 0, [types.SRV]: 6 };

/** Encodes data without pointers. */
export function encodeData(record: Described): RecordData {
  const message = encode({ answers: [{ ...record, name: ".", class: "IN", ttl: 0 } as Answer] });
  const type = message.readUInt16BE(headerBytes + 1);
  const bytes = message.subarray(headerBytes + 1 + fixedBytes);
  const start = nameStarts[type];
  return {
    type,
    bytes,
    key: bytes.toString("latin1"),
    described: record,
    ...(start !== undefined && { name: { labels: readLabels(bytes.subarray(start)), start } }),
  };
}

/** Reads the labels of an uncompressed name. */
function readLabels(bytes: Buffer): Labels {
  const labels: string[] = [];
  for (let offset = 0; bytes[offset]; offset += 1 + bytes[offset]!)
    labels.push(bytes.toString("latin1", offset + 1, offset + 1 + bytes[offset]!));
  return labels;
}

export class ResponseWriter {
  private readonly header: Header;
  private readonly edns: Edns | undefined;
  private readonly bytesMax: number;
  private readonly hasQuestion: boolean;
  private readonly parts: Uint8Array[] = [];
  private length = headerBytes;
  private readonly counts = { answer: 0, authority: 0, additional: 0 };
  /** The offsets of the names in the message, by their keys. */
  private readonly offsets = new Map<string, number>();

  /** `bytesMax` must be from 512 to 65535. */
  constructor(header: Header, question: Question | undefined, edns: Edns | undefined, bytesMax: number) {
    this.header = header;
    this.edns = edns;
    this.hasQuestion = question !== undefined;
    // Reserve space for the EDNS record, which comes last and is mandatory.
    this.bytesMax = edns === undefined ? bytesMax : bytesMax - optBytes;
    if (question === undefined) return;
    this.remember(question.labels, this.length);
    this.append(question.bytes);
  }

  /** Adds a record. Returns false if it does not fit. Sections must be written in order. */
  add(section: Section, owner: Labels, { type, bytes, name }: RecordData, ttlSeconds: number): boolean {
    const ownerBytes = this.compress(owner);
    // An SRV record must not contain pointers, but pointers may refer to its name (RFC 2782).
    const data =
      name === undefined || type === types.SRV
        ? bytes
        : Buffer.concat([bytes.subarray(0, name.start), this.compress(name.labels)]);
    if (this.length + ownerBytes.length + fixedBytes + data.length > this.bytesMax) return false;
    const fixed = Buffer.alloc(fixedBytes);
    fixed.writeUInt16BE(type, 0);
    fixed.writeUInt16BE(classIn, 2);
    fixed.writeUInt32BE(ttlSeconds, 4);
    fixed.writeUInt16BE(data.length, 8);
    this.remember(owner, this.length);
    for (const part of [ownerBytes, fixed]) this.append(part);
    if (name !== undefined) this.remember(name.labels, this.length + name.start);
    this.append(data);
    this.counts[section] += 1;
    return true;
  }

  finish({ rcode, isAuthoritative = false, isTruncated = false, recursionAvailable = false }: Flags): Uint8Array {
    const { id, opcode, recursionDesired, checkingDisabled } = this.header;
    const bits: readonly (readonly [boolean, number])[] = [
      [isAuthoritative, 0x0400],
      [isTruncated, 0x0200],
      [recursionDesired, 0x0100],
      [recursionAvailable, 0x0080],
      [checkingDisabled, 0x0010],
    ];
    const flags = bits.reduce((sum, [isSet, bit]) => (isSet ? sum | bit : sum), 0x8000 | (opcode << 11));
    const { answer, authority, additional } = this.counts;
    const header = Buffer.alloc(headerBytes);
    header.writeUInt16BE(id, 0);
    header.writeUInt16BE(flags | (rcodes[rcode] & 15), 2);
    header.writeUInt16BE(this.hasQuestion ? 1 : 0, 4);
    header.writeUInt16BE(answer, 6);
    header.writeUInt16BE(authority, 8);
    header.writeUInt16BE(additional + (this.edns === undefined ? 0 : 1), 10);
    return Buffer.concat([header, ...this.parts, ...(this.edns === undefined ? [] : [this.option(rcode)])]);
  }

  /** Encodes the EDNS record, which holds the upper bits of the response code. */
  private option(rcode: Rcode): Uint8Array {
    const option = Buffer.alloc(optBytes);
    option.writeUInt16BE(types.OPT, 1);
    option.writeUInt16BE(ownUdpBytesMax, 3);
    option.writeUInt8(rcodes[rcode] >> 4, 5);
    option.writeUInt16BE(this.edns?.dnssecOk ? 0x8000 : 0, 7);
    return option;
  }

  /** Encodes a name. Its end becomes a pointer if the message contains the same labels already. */
  private compress(labels: Labels): Uint8Array {
    const parts: Uint8Array[] = [];
    for (const [index, label] of labels.entries()) {
      const offset = this.offsets.get(wireKeyOf(labels.slice(index)));
      if (offset !== undefined) return Buffer.concat([...parts, Uint8Array.of(0xc0 | (offset >> 8), offset & 255)]);
      parts.push(Uint8Array.of(label.length), Buffer.from(label, "latin1"));
    }
    return Buffer.concat([...parts, Uint8Array.of(0)]);
  }

  private remember(labels: Labels, start: number): void {
    let offset = start;
    for (const [index, label] of labels.entries()) {
      const key = wireKeyOf(labels.slice(index));
      // The rest of the name is a pointer or out of reach for pointers.
      if (this.offsets.has(key) || offset > pointerMax) return;
      this.offsets.set(key, offset);
      offset += 1 + label.length;
    }
  }

  private append(bytes: Uint8Array): void {
    this.parts.push(bytes);
    this.length += bytes.length;
  }
}
