/** Encodes the pings of this node. Each contains this node's advertised address, to which the ack is sent. */

import { encodeMessage } from "../../wire/codecs.ts";
import type { Deps } from "../deps.ts";
import type { Member } from "../members/member.ts";

/** The fixed sequence number for pings over a stream. The ack comes over the same stream, so it needs no matching. */
export const streamSequence = 0;

/** With `hold`, the receiver keeps the stream of the ping open. */
export function encodePing(deps: Deps, sequence: number, node: string, hold?: true): Uint8Array {
  return encodeMessage({ kind: "ping", sequence, node, ...sourceOf(deps), hold });
}

/** Asks another member to ping `target`, and with `nack` to report if that fails. */
export function encodeIndirectPing(deps: Deps, sequence: number, target: Member, nack: boolean): Uint8Array {
  const { address: targetAddress, name: node, port: targetPort } = target;
  return encodeMessage({ kind: "indirect-ping", sequence, targetAddress, targetPort, node, nack, ...sourceOf(deps) });
}

function sourceOf({ advertised, options }: Deps) {
  const { address: sourceAddress, port: sourcePort } = advertised();
  return { sourceAddress, sourcePort, sourceNode: options.nodeName };
}
