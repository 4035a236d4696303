/**
 * The result of parsing invalid bytes from a peer. A rejection is returned, never thrown. Each is counted, and at most
 * one per peer and minute is logged. The bytes have no other effect.
 */
export interface Rejected {
  readonly kind: "rejected";
  readonly reason: RejectionReason;
  /** One line for the log: the value that was read, the value that was expected, and the position. */
  readonly detail: string;
}

/** Fixed names, used in metrics ("memberlist.rejected.truncated") and tests. */
export type RejectionReason =
  /** There are fewer bytes than announced. */
  | "truncated"
  /** A length, count, depth or inflated size exceeds its limit. */
  | "too-large"
  /** The bytes are not MessagePack, a field has the wrong type, or a number is outside its range. */
  | "malformed"
  /** The message kind, command or algorithm is unknown. */
  | "unknown-kind"
  | "bad-checksum"
  /** No key in the keyring decrypts the message. */
  | "undecryptable"
  /** The message is plain text, but encryption is required. */
  | "not-encrypted"
  /** The cluster's label is missing, unexpected, or that of another cluster. */
  | "wrong-label"
  /** This node does not support the protocol version. */
  | "version"
  /** The address is outside the allowed networks. */
  | "not-allowed";

export function rejected(reason: RejectionReason, detail: string): Rejected {
  return { kind: "rejected", reason, detail };
}

export function isRejected(value: unknown): value is Rejected {
  return typeof value === "object" && value !== null && (value as { kind?: unknown }).kind === "rejected";
}

/** Prefixes a rejection's detail with `what`, the thing that could not be read. Returns any other value unchanged. */
export function explainRejected<T>(decoded: T | Rejected, what: string): T | Rejected {
  return isRejected(decoded) ? rejected(decoded.reason, `${what}: ${decoded.detail}`) : decoded;
}
