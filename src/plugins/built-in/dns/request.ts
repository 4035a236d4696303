/** Parses DNS questions. The bytes come from unknown clients and may be invalid. */

import { decode } from "dns-packet";
import { keyOf, type Labels, nameBytes } from "./names.ts";

export const headerBytes = 12;
/** The maximum length of a question. Valid questions are much shorter. */
export const requestBytesMax = 4_096;
const nameBytesMax = 255;
/** The most records in the additional section of a question: OPT, TSIG and two more. */
const additionalsMax = 4;
/** The bytes after the name of a question: its type and class. */
const questionFieldsBytes = 4;
/** The bytes between the name and the data of a record: its type, class, TTL and data length. */
export const recordFieldsBytes = 10;

export const rcodes = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
} as const;

export type Rcode = keyof typeof rcodes;

export const types = {
  A: 1,
  NS: 2,
  SOA: 6,
  PTR: 12,
  HINFO: 13,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
} as const;

export const classIn = 1;

export interface Header {
  readonly id: number;
  /** 0 means a query. */
  readonly opcode: number;
  readonly recursionDesired: boolean;
  readonly checkingDisabled: boolean;
}

export interface Question {
  readonly labels: Labels;
  readonly key: string;
  readonly type: number;
  readonly class: number;
  /** The original bytes. The answer repeats them exactly, because clients verify the case of the letters. */
  readonly bytes: Uint8Array;
}

/** The client's EDNS options (RFC 6891). */
export interface Edns {
  /** The maximum length of UDP messages that the client accepts. */
  readonly udpBytesMax: number;
  readonly version: number;
  readonly dnssecOk: boolean;
}

export interface Request {
  readonly kind: "request";
  readonly header: Header;
  readonly question: Question;
  readonly edns: Edns | undefined;
}

/** An invalid message with the parts that could be read. It is answered with an error. */
export interface Malformed {
  readonly kind: "malformed";
  readonly header: Header;
  readonly question: Question | undefined;
  readonly edns: Edns | undefined;
  readonly rcode: "FORMERR" | "NOTIMP";
}

/**
 * Parses a question. Returns undefined for messages that must not be answered: those without a complete header, and
 * responses. If responses were answered, two servers could answer each other forever.
 */
export function readRequest(bytes: Uint8Array): Request | Malformed | undefined {
  if (bytes.length < headerBytes) return undefined;
  const message = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const flags = message.readUInt16BE(2);
  if ((flags & 0x8000) !== 0) return undefined;
  const header: Header = {
    id: message.readUInt16BE(0),
    opcode: (flags >> 11) & 15,
    recursionDesired: (flags & 0x0100) !== 0,
    checkingDisabled: (flags & 0x0010) !== 0,
  };
  const edns = findEdns(message);
  const malformed = (question?: Question): Malformed => ({
    kind: "malformed",
    header,
    question,
    edns,
    rcode: "FORMERR",
  });
  if (header.opcode !== 0) return { ...malformed(), rcode: "NOTIMP" };
  const [questions, answers, authorities, additionals] = readCounts(message);
  // A request for an incremental transfer has one authority record.
  if (questions !== 1 || answers !== 0 || authorities > 1 || additionals > additionalsMax) return malformed();
  const question = message.length <= requestBytesMax ? readQuestion(message) : undefined;
  if (question === undefined) return malformed();
  return hasValidRecords(message) ? { kind: "request", header, question, edns } : malformed(question);
}

/** Returns the numbers of questions, answers, authority records and additional records that the header announces. */
function readCounts(message: Buffer): readonly [number, number, number, number] {
  return [message.readUInt16BE(4), message.readUInt16BE(6), message.readUInt16BE(8), message.readUInt16BE(10)];
}

/** Reads the question. Its name cannot contain pointers, because no other name precedes it. */
function readQuestion(message: Buffer): Question | undefined {
  const labels: string[] = [];
  let offset = headerBytes;
  for (;;) {
    const length = message[offset++];
    if (length === undefined || length > 63) return undefined;
    if (length === 0) break;
    labels.push(message.toString("latin1", offset, offset + length));
    offset += length;
    if (offset > message.length || nameBytes(labels) > nameBytesMax) return undefined;
  }
  if (offset + questionFieldsBytes > message.length) return undefined;
  return {
    labels,
    key: keyOf(labels),
    type: message.readUInt16BE(offset),
    class: message.readUInt16BE(offset + 2),
    bytes: message.subarray(headerBytes, offset + questionFieldsBytes),
  };
}

/** Whether the records can be decoded, end with the message, and include at most one OPT record, without a name. */
function hasValidRecords(message: Buffer): boolean {
  try {
    const { additionals = [] } = decode(message);
    const options = additionals.filter((record) => record.type === "OPT");
    return decode.bytes === message.length && options.length <= 1 && options.every(({ name }) => name === ".");
  } catch {
    return false;
  }
}

/**
 * Reads the first OPT record of the additional section, even in a message that is otherwise invalid or not a query. The
 * error for such a message needs an OPT record too, or the client concludes that this server lacks EDNS (RFC 6891, 7).
 * `dns-packet` cannot do this, because it rejects a message as a whole.
 */
function findEdns(message: Buffer): Edns | undefined {
  const [questions, answers, authorities, additionals] = readCounts(message);
  let offset = headerBytes;
  for (let index = 0; index < questions && offset < message.length; index++)
    offset = skipName(message, offset) + questionFieldsBytes;
  for (let index = 0; index < answers + authorities + additionals; index++) {
    const fields = skipName(message, offset);
    if (fields + recordFieldsBytes > message.length) break;
    // An OPT record has the UDP size in place of its class, and the version and the flags in place of its TTL.
    if (index >= answers + authorities && message.readUInt16BE(fields) === types.OPT)
      return {
        udpBytesMax: message.readUInt16BE(fields + 2),
        version: message.readUInt8(fields + 5),
        dnssecOk: (message.readUInt16BE(fields + 6) & 0x8000) !== 0,
      };
    offset = fields + recordFieldsBytes + message.readUInt16BE(fields + 8);
  }
  return undefined;
}

/** Returns the offset after a name, which ends with an empty label or a pointer. It can lie beyond the message. */
function skipName(message: Buffer, start: number): number {
  let offset = start;
  for (let length = message[offset]; length; length = message[offset]) {
    if (length >= 0xc0) return offset + 2;
    offset += 1 + length;
  }
  return offset + 1;
}
