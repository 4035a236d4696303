/** Creates the answer to a question. The only side effect is drawing random numbers for the order of records. */

import type { Labels } from "./names.ts";
import { classIn, type Malformed, type Rcode, type Request, types } from "./request.ts";
import { encodeData, ResponseWriter } from "./response.ts";
import type { Zone } from "./zone.ts";
import type { RecordTarget, ZoneRecord } from "./zone-member.ts";

/** How a DNS question has arrived, and the server's settings and state that affect its answer. */
export interface QuestionContext {
  readonly isUdp: boolean;
  /** The maximum length of a UDP message, even if the client accepts more. */
  readonly udpBytesMax: number;
  /** Whether questions about names outside the zone are forwarded to resolvers. */
  readonly forwards: boolean;
  /** The agent has not joined yet. Unknown names then get SERVFAIL, so clients ask elsewhere and cache no NXDOMAIN. */
  readonly isJoining?: boolean;
  /** Returns a number that is at least 0 and less than 1. */
  readonly random: () => number;
}

/** The bytes to send, or the decision to forward the question. */
export type Decision = { readonly kind: "answer"; readonly bytes: Uint8Array } | { readonly kind: "forward" };

const plainUdpBytesMax = 512;
const streamBytesMax = 65_535;
/**
 * The placeholder record that answers a question of type ANY (RFC 8482). An error code is not used, because resolvers
 * would then assume that this server does not know the zone.
 */
const anyPlaceholder = encodeData({ type: "HINFO", data: { cpu: "RFC8482", os: "" } });

export function decideAnswer(zone: Zone, request: Request | Malformed, asking: QuestionContext): Decision {
  if (request.kind === "malformed") return { kind: "answer", bytes: answerError(request, request.rcode, asking) };
  const { question, edns, header } = request;
  const error = (rcode: Rcode): Decision => ({ kind: "answer", bytes: answerError(request, rcode, asking) });
  if (edns !== undefined && edns.version !== 0) return error("BADVERS");
  if (question.class !== classIn) return error("REFUSED");
  const isTransfer = question.type === types.AXFR || question.type === types.IXFR;
  const lookup = zone.lookUp(question);
  if (lookup.kind === "elsewhere") {
    const mayForward = asking.forwards && header.recursionDesired && !isTransfer;
    return mayForward ? { kind: "forward" } : error("REFUSED");
  }
  if (isTransfer) return error("REFUSED");
  if (lookup.kind === "unknown" && asking.isJoining) return error("SERVFAIL");
  const writer = new ZoneAnswer(zone, request, asking);
  if (lookup.kind === "unknown") return { kind: "answer", bytes: writer.writeNegativeAnswer("NXDOMAIN", lookup.apex) };
  const records = question.type === types.ANY ? [{ data: anyPlaceholder }] : lookup.records;
  if (records.length === 0) return { kind: "answer", bytes: writer.writeNegativeAnswer("NOERROR", lookup.apex) };
  return { kind: "answer", bytes: writer.write(records) };
}

/** Creates an answer without records. */
export function answerError(request: Request | Malformed, rcode: Rcode, asking: QuestionContext): Uint8Array {
  const writer = new ResponseWriter(request.header, request.question, request.edns, plainUdpBytesMax);
  return writer.finish({ rcode, recursionAvailable: asking.forwards });
}

/** Creates an empty truncated answer. A real client then asks again over TCP, where its address cannot be forged. */
export function answerTruncated({ header, question, edns }: Request): Uint8Array {
  return new ResponseWriter(header, question, edns, plainUdpBytesMax).finish({ rcode: "NOERROR", isTruncated: true });
}

/** An authoritative answer. */
class ZoneAnswer {
  private readonly zone: Zone;
  private readonly askedName: Labels;
  private readonly asking: QuestionContext;
  private readonly writer: ResponseWriter;

  constructor(zone: Zone, { header, question, edns }: Request, asking: QuestionContext) {
    this.zone = zone;
    this.askedName = question.labels;
    this.asking = asking;
    const wanted = Math.max(plainUdpBytesMax, Math.min(edns?.udpBytesMax ?? plainUdpBytesMax, asking.udpBytesMax));
    this.writer = new ResponseWriter(header, question, edns, asking.isUdp ? wanted : streamBytesMax);
  }

  /**
   * Writes that the name, or a record of that type, does not exist. The SOA record names the zone and how long the
   * answer may be cached.
   */
  writeNegativeAnswer(rcode: "NXDOMAIN" | "NOERROR", apex: Labels): Uint8Array {
    this.writer.add("authority", apex, this.zone.soa, this.zone.options.ttlSeconds);
    return this.finish(rcode, false);
  }

  /**
   * Writes records in random order. If they do not fit, a UDP answer is marked as truncated. A TCP answer holds
   * thousands of records, so the ones that fit are enough.
   */
  write(records: readonly ZoneRecord[]): Uint8Array {
    const { ttlSeconds } = this.zone.options;
    const targets = new Map<string, RecordTarget>();
    let isTruncated = false;
    const shuffled = records.slice();
    for (let drawn = 0; drawn < shuffled.length; drawn++) {
      const { data, target } = drawRandomItem(shuffled, drawn, this.asking.random);
      if (!this.writer.add("answer", this.askedName, data, ttlSeconds)) {
        isTruncated = this.asking.isUdp;
        break;
      }
      if (target !== undefined) targets.set(target.key, target);
    }
    // Add the addresses of the SRV and NS targets, which saves clients a question. Those that do not fit are left out.
    if (!isTruncated) this.addAddresses(targets.values());
    return this.finish("NOERROR", isTruncated);
  }

  private addAddresses(targets: Iterable<RecordTarget>): void {
    for (const { address, labels } of targets) {
      if (address !== undefined && !this.writer.add("additional", labels, address, this.zone.options.ttlSeconds))
        return;
    }
  }

  private finish(rcode: Rcode, isTruncated: boolean): Uint8Array {
    return this.writer.finish({ rcode, isAuthoritative: true, isTruncated, recursionAvailable: this.asking.forwards });
  }
}

/**
 * Returns a random item from index `drawn` onwards, as one step of a Fisher-Yates shuffle. A full shuffle would be
 * wasted if only a few of thousands of records fit into the answer.
 */
function drawRandomItem<T>(list: T[], drawn: number, random: () => number): T {
  const index = drawn + Math.floor(random() * (list.length - drawn));
  const chosen = list[index]!;
  list[index] = list[drawn]!;
  return chosen;
}
