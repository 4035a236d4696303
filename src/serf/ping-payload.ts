/**
 * Serf's payload of an ack: a version byte, then the network coordinate as a map in MessagePack. serf-ts adds a key
 * that lists its extensions. HashiCorp Serf skips that key.
 */

import { isRejected, type Rejected, rejected } from "../base/rejected.ts";
import type { Coordinate } from "../coordinate/coordinate.ts";
import { f64, field, list, optionalField, struct, u8 } from "../wire/schema.ts";

const pingVersion = 1;

/** Set if the node answers a digest of user events with the events that the asker lacks: see `AntiEntropy`. */
const supportsPullBit = 1;

const pingPayload = struct({
  vec: field("Vec", list(f64)),
  error: field("Error", f64),
  adjustment: field("Adjustment", f64),
  height: field("Height", f64),
  /** A bit for each extension. */
  extensions: optionalField("Ext", u8),
});

export interface PingPayload {
  readonly coordinate: Coordinate;
  /** Whether the node answers digests of user events. */
  readonly supportsPull: boolean;
}

/** Without `supportsPull`, the payload is that of a HashiCorp agent. */
export function encodePingPayload(coordinate: Coordinate, supportsPull = false): Uint8Array {
  const extensions = supportsPull ? supportsPullBit : 0;
  return pingPayload.encode({ ...coordinate, extensions }, pingVersion);
}

/** Does not check the coordinate: its numbers may be NaN, and the vector may have any length. */
export function decodePingPayload(payload: Uint8Array): PingPayload | Rejected {
  if (payload[0] !== pingVersion) return rejected("version", `Unsupported ping version: ${payload[0]}`);
  const decoded = pingPayload.decode(payload, 1);
  if (isRejected(decoded)) return rejected(decoded.reason, `Failed to decode coordinate from ping: ${decoded.detail}`);
  const { extensions, ...coordinate } = decoded;
  return { coordinate, supportsPull: (extensions & supportsPullBit) !== 0 };
}
